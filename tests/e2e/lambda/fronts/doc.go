// Package fronts tests what calls functions on behalf of others: function URLs, load balancers, log subscriptions and
// the rotation of secrets.
package fronts
