package spec

import (
	"slices"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
)

// Kinds of segments in a route's path, from the most specific to the least.
const (
	literalSegment byte = iota
	variableSegment
	greedySegment
)

func kindOf(segment string) byte {
	switch {
	case strings.HasSuffix(segment, "+}"):
		return greedySegment
	case strings.HasPrefix(segment, "{"):
		return variableSegment
	}
	return literalSegment
}

// Span is the range of a request's path segments that a variable has matched.
type Span struct{ From, To int }

// Match selects the route for a request, or returns nil. segments are the decoded parts of the path; the root has one
// empty segment. Full matches precede greedy ones, and $default comes last. Among equals, the earlier literal wins,
// and then the exact method.
func (d *Definition) Match(method string, segments []string) (*api.Route, map[string]Span) {
	var best *api.Route
	var bestRank []byte
	for i := range d.Routes {
		rank := rankRoute(*d.Routes[i].RouteKey, method, segments)
		if rank != nil && (best == nil || slices.Compare(rank, bestRank) < 0) {
			best = &d.Routes[i]
			bestRank = rank
		}
	}
	if best == nil {
		return d.RouteByKey(Default), nil
	}
	variables := map[string]Span{}
	_, path, _ := strings.Cut(*best.RouteKey, " /")
	for i, part := range strings.Split(path, "/") {
		switch kindOf(part) {
		case variableSegment:
			variables[strings.Trim(part, "{}")] = Span{i, i + 1}
		case greedySegment:
			variables[strings.Trim(part, "{+}")] = Span{i, len(segments)}
		}
	}
	return best, variables
}

// rankRoute returns nil if a route does not match, and otherwise a key by which the better match sorts first.
func rankRoute(key, method string, segments []string) []byte {
	routeMethod, path, _ := strings.Cut(key, " /")
	if routeMethod != method && routeMethod != anyMethod || key == Default {
		return nil
	}
	rank := []byte{literalSegment}
	for part := range strings.SplitSeq(path, "/") {
		if len(segments) == 0 {
			return nil
		}
		kind := kindOf(part)
		if kind == literalSegment && part != segments[0] || kind != literalSegment && segments[0] == "" {
			return nil
		}
		segments = segments[1:]
		if kind == greedySegment {
			rank[0] = greedySegment
			segments = nil
		}
		rank = append(rank, kind)
	}
	if len(segments) > 0 {
		return nil
	}
	if routeMethod == anyMethod {
		return append(rank, variableSegment)
	}
	return append(rank, literalSegment)
}

// ExpandPath replaces the path variables in a URL, such as {id} and {proxy+}.
func ExpandPath(text string, value func(name string) string) string {
	return variablePattern.ReplaceAllStringFunc(text, func(variable string) string {
		return value(strings.Trim(variable, "{+}"))
	})
}
