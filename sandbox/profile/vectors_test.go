package profile

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/sandbox/internal/golden"
)

func TestProfileVectors(t *testing.T) {
	type vector struct {
		Name     string `json:"name"`
		Module   []byte `json:"module"`
		Accepted bool   `json:"accepted"`
		Reason   Reason `json:"reason,omitempty"`
	}
	var vectors []vector
	add := func(name string, module []byte) {
		_, err := Check(module)
		v := vector{Name: name, Module: append([]byte{}, module...), Accepted: err == nil}
		if err == nil || errors.As(err, &v.Reason) && v.Reason != ReasonModuleSize { // that one would double the file
			vectors = append(vectors, v)
		}
	}
	for _, c := range accepted {
		add(c.name, c.module)
	}
	for _, c := range broken {
		add(c.name, c.module)
	}
	golden.JSON(t, "../../core/testdata/modules/profile.json", vectors)
}
