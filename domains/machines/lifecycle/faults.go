package lifecycle

// UnisolatedTasks begins the last part of an Offer.Fault on a node that runs all accounts' tasks without user
// namespaces. Unlike a fault of the task driver, it does not restrict placement.
const UnisolatedTasks = "runs tasks without user namespaces: "
