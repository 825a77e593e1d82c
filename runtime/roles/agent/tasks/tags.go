package tasks

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	tagsTimeout = 4 * time.Second
	// tagsPeriod is the least time between two requests of one task to the control plane.
	tagsPeriod = time.Second
)

// tagsCache has the control plane's last response.
type tagsCache struct {
	mu      sync.Mutex
	expires time.Time
	tags    map[string]string
	err     error
}

func (s *supervisor) currentTags(ctx context.Context) (map[string]string, error) {
	c := &s.tags
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.expires) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tagsTimeout) // other requests share the result
		defer cancel()
		c.tags, c.err = s.driver.cloud.Tags(ctx, s.Record.Account, s.name)
		c.expires = time.Now().Add(tagsPeriod)
		if c.err != nil {
			s.log.Warn("cannot read the tags of a task", "error", c.err)
		}
	}
	return c.tags, c.err
}

// taskWithTags is the task's metadata with its tags. As on ECS, a failure to get them is part of the document.
func (s *supervisor) taskWithTags(ctx context.Context) any {
	d := s.taskMetadata()
	tags, err := s.currentTags(ctx)
	if err != nil {
		d["Errors"] = []document{{
			"ErrorField":   "TaskTags",
			"ErrorCode":    "ServerException",
			"ErrorMessage": "The task's tags are unavailable. Try again.",
			"StatusCode":   http.StatusInternalServerError,
			"ResourceARN":  s.spec.ARN,
		}}
	} else if len(tags) > 0 {
		d["TaskTags"] = tags
	}
	return d
}
