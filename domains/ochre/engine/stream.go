package engine

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
)

// Why a generation has ended, in the words of Bedrock's Converse.
const (
	EndTurn      = "end_turn"
	ToolUse      = "tool_use"
	MaxTokens    = "max_tokens"
	StopSequence = "stop_sequence"
	BadToolUse   = "malformed_tool_use"
	Intervened   = "guardrail_intervened"
)

// BytesPerToken estimates a prompt whose length the engine has not told.
const BytesPerToken = 4

// EstimateInput guesses the tokens of the request's texts.
func (r *Request) EstimateInput(m *catalog.Model) int32 {
	size := len(r.Prompt) + len(JSON(r.Tools))
	for _, message := range r.Messages {
		size += len(message.Content.String()) + len(JSON(message.ToolCalls))
	}
	return int32(min(int64(size/BytesPerToken), cmp.Or(m.Context, math.MaxInt32)))
}

// Delta is a piece of an answer, or all of it.
type Delta struct {
	Text      string     `json:"content,omitzero"`
	Reasoning string     `json:"reasoning_content,omitzero"`
	Calls     []ToolCall `json:"tool_calls,omitzero"`
}

// Result is a whole answer.
type Result struct {
	Delta
	Stop  string
	Usage Usage
}

// Stream is a generation that the engine has accepted.
type Stream struct {
	body     io.ReadCloser
	prompted bool

	result          Result
	text, reasoning strings.Builder
	arguments       strings.Builder // of the last call
	size            int
}

// Generate begins a generation. The caller must call Read.
func (c Client) Generate(ctx context.Context, r Request) (*Stream, error) {
	s, route := &Stream{prompted: c.adapt(&r)}, chatRoute
	if r.Prompt != "" {
		route = completionRoute
	}
	body, err := json.Marshal(struct {
		Request
		Stream  bool   `json:"stream"`
		Options object `json:"stream_options"`
	}{r, true, object{"include_usage": true}})
	if err != nil {
		return nil, Invalid("A schema of the request is not valid JSON.")
	}
	s.result.Usage.Input = r.EstimateInput(c.Model)
	s.body, err = c.post(ctx, route, body)
	return s, err
}

// Discard is for callers of Read who want only the result.
func Discard(Delta) error { return nil }

// Read calls emit with each piece and returns the whole. After an error the result has an estimate of the usage.
func (s *Stream) Read(emit func(Delta) error) (Result, error) {
	defer s.body.Close()
	pieces := emit
	if s.prompted {
		pieces = Discard
	}
	err := s.scan(pieces)
	r := s.result
	r.Text, r.Reasoning = s.text.String(), s.reasoning.String()
	if err == nil && s.prompted {
		r.parsePrompted()
		err = emit(r.Delta)
	}
	if len(r.Calls) > 0 && r.Stop != MaxTokens {
		r.Stop = ToolUse
		if slices.ContainsFunc(r.Calls, func(c ToolCall) bool { return c.Input() == nil }) {
			r.Stop = BadToolUse
		}
	}
	return r, err
}

// scan reads server-sent events to their end.
func (s *Stream) scan(emit func(Delta) error) error {
	lines := bufio.NewScanner(s.body)
	lines.Buffer(nil, maxAnswer)
	for lines.Scan() {
		data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
		if data = bytes.TrimSpace(data); !ok || string(data) == "[DONE]" {
			continue
		}
		d, err := s.take(data)
		if err != nil {
			return failure(err)
		}
		if d.Text != "" || d.Reasoning != "" || len(d.Calls) > 0 {
			if err := emit(d); err != nil {
				return err
			}
		}
	}
	if s.result.Stop == "" {
		return failure(cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
	}
	return nil
}

type chunk struct {
	Choices []struct {
		Delta struct {
			Delta
			Thought string `json:"reasoning"` // vLLM's newer name
		} `json:"delta"`
		Text   string `json:"text"`
		Finish string `json:"finish_reason"`
		// Matched is vLLM's stop sequence, or the id of a token.
		Matched any `json:"stop_reason"`
	} `json:"choices"`
	Usage *Usage `json:"usage"`
	Error *fault `json:"error"`
}

// take adds one event to the result.
func (s *Stream) take(data []byte) (d Delta, err error) {
	var c chunk
	if err := json.Unmarshal(data, &c); err != nil {
		return d, err
	}
	if c.Error != nil {
		return d, c.Error.explain(http.StatusOK)
	}
	if len(c.Choices) > 0 {
		choice := c.Choices[0]
		d = choice.Delta.Delta
		d.Text, d.Reasoning = d.Text+choice.Text, cmp.Or(d.Reasoning, choice.Delta.Thought)
		switch _, matched := choice.Matched.(string); {
		case choice.Finish == "":
			s.result.Usage.Output++
		case choice.Finish == "abort" || choice.Finish == "error":
			return d, errors.New("the engine aborted the request")
		case choice.Finish == "length":
			s.result.Stop = MaxTokens
		case matched:
			s.result.Stop = StopSequence
		default:
			s.result.Stop = EndTurn
		}
	}
	if c.Usage != nil {
		s.result.Usage = *c.Usage
	}
	return d, s.keep(d)
}

// keep appends a piece, and leaves an ID on exactly the first piece of each call.
func (s *Stream) keep(d Delta) error {
	s.text.WriteString(d.Text)
	s.reasoning.WriteString(d.Reasoning)
	s.size += len(d.Text) + len(d.Reasoning)
	for i := range d.Calls {
		piece, next := &d.Calls[i], len(s.result.Calls)
		switch {
		case piece.Index == next && next < maxTools:
			piece.ID, piece.Type = cmp.Or(piece.ID, newCallID()), "function"
			s.result.Calls = append(s.result.Calls, *piece)
			s.arguments.Reset()
		case piece.Index == next-1 && next > 0:
			piece.ID = ""
		default:
			return errors.New("tool calls are out of order")
		}
		s.arguments.WriteString(piece.Function.Arguments)
		s.result.Calls[piece.Index].Function.Arguments = s.arguments.String()
		s.size += len(piece.Function.Arguments)
	}
	if s.size > maxAnswer {
		return errors.New("the response is too long")
	}
	return nil
}

func newCallID() string { return "tooluse_" + rand.Text() }
