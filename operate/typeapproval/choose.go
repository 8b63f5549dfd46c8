package typeapproval

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// Module is an approved module with its standing.
type Module struct {
	Digest   digest.Digest
	Name     string
	Version  string
	Schema   approval.Schema
	Standing state.Standing
}

func (m Module) String() string {
	return fmt.Sprintf("%s %s (%s)", m.Name, m.Version, m.Digest.Short())
}

// lasting reports whether the module can still be used for future captures.
func (m Module) lasting() bool {
	return !slices.Contains([]state.Standing{state.Withdrawn, state.Superseded, state.Expired}, m.Standing)
}

// Modules fetches all modules that were ever approved from an approval service, with their standing at the
// given time.
func Modules(ctx context.Context, client approvalv1.ApprovalServiceClient, at time.Time) (list []Module, err error) {
	err = each(ctx, client, func(listed *approvalv1.Approval, terms *approval.Approval) {
		list = append(list, Module{Digest: terms.Module, Name: terms.ModuleName, Version: terms.ModuleVersion,
			Schema: terms.Schema, Standing: standing(listed, terms, at)})
	})
	return list, err
}

// maxModuleBytes is far above the sandbox's limit, so that a wrong file is rejected for its contents and
// not for its size.
const maxModuleBytes = 16 << 20

// ModulesOn is like Modules but reads a certified ledger.
func ModulesOn(ledger *follower.Snapshot, at time.Time) (list []Module, err error) {
	err = eachOn(ledger, func(id digest.Digest, known *statev1.Algorithm, terms *approval.Approval) {
		list = append(list, Module{Digest: id, Name: terms.ModuleName, Version: terms.ModuleVersion, Schema: terms.Schema,
			Standing: state.AlgorithmStanding(known, terms, at.UnixNano())})
	})
	return list, err
}

// Choose returns the module for a meter, resolving text as the function Named does. If text is empty, it returns the
// default built-in module or, if that is no longer usable, the only other usable one. It returns ocmf 1.0.0 only if
// text gives its version, digest or file, because no records can be imported for a station that uses it.
func Choose(modules []Module, text string) (Module, error) {
	chosen, err := resolve(modules, text)
	if err != nil {
		return chosen, err
	}
	byDefault := text == "" || strings.EqualFold(text, chosen.Name)
	if byDefault && chosen.Digest == digest.Plain(ocmf.Module()) {
		return Module{}, remedy.With(errOnlyFirstOCMF, "approve and install ocmf 2.0.0; see docs/charging-records.md")
	}
	return chosen, nil
}

var errOnlyFirstOCMF = errors.New("the network has only version 1.0.0 of the module ocmf, which misreads sessions")

func resolve(modules []Module, text string) (Module, error) {
	if text == "" {
		return usual(modules)
	}
	if m, ok := newestBuiltIn(modules, text); ok {
		return m, nil
	}
	chosen, err := Named(modules, text)
	if err == nil && !chosen.lasting() {
		err = fmt.Errorf("module %s is %s%s", chosen, chosen.Standing, others(modules))
	}
	return chosen, err
}

// newestBuiltIn resolves an instrument's name to its newest built-in version in force. It reports false if there is
// none, or if a module that is not built in shares the name.
func newestBuiltIn(modules []Module, name string) (Module, bool) {
	of := instrument.Named(name)
	if of == nil {
		return Module{}, false
	}
	for _, m := range modules {
		if known, _ := instrument.ByModule(m.Digest); known == nil && m.lasting() && strings.EqualFold(m.Name, name) {
			return Module{}, false
		}
	}
	return newestInForce(modules, of)
}

func newestInForce(modules []Module, of *instrument.Instrument) (Module, bool) {
	for _, own := range of.Modules {
		for _, m := range modules {
			if m.Digest == own.Digest && m.Standing == state.InForce {
				return m, true
			}
		}
	}
	return Module{}, false
}

func usual(modules []Module) (Module, error) {
	if m, ok := newestInForce(modules, instrument.Default()); ok {
		return m, nil
	}
	own := instrument.Default().Modules
	ended := -1
	for _, m := range own { // an older ledger may have approved only an older version
		at := slices.IndexFunc(modules, func(approved Module) bool { return approved.Digest == m.Digest })
		switch {
		case at >= 0 && modules[at].lasting():
			return modules[at], nil
		case at >= 0 && ended < 0:
			ended = at
		}
	}
	lasting := slices.DeleteFunc(slices.Clone(modules), func(m Module) bool { return !m.lasting() })
	switch {
	case len(lasting) == 1:
		return lasting[0], nil
	case ended < 0 && len(lasting) == 0: // it may still be approved before the registration
		return Module{Digest: own[0].Digest, Name: own[0].Name, Version: own[0].Version,
			Schema: approval.SchemaOf(own[0].Definition)}, nil
	case ended < 0:
		return Module{}, errors.New("the built-in module is not approved" + others(modules))
	}
	return Module{}, fmt.Errorf("the built-in module %s is %s%s", modules[ended], modules[ended].Standing,
		others(modules))
}

// others returns a message suffix that lists the usable modules.
func others(modules []Module) string {
	var list []string
	for _, m := range modules {
		if m.lasting() {
			list = append(list, fmt.Sprintf("%s %s (%s)", m.Name, m.Version, m.Digest))
		}
	}
	if len(list) == 0 {
		return ", and no approved module is available, although a meter needs one"
	}
	return "; give one of these: " + strings.Join(list, ", ")
}

// Named finds an approved module by its SHA-256, a prefix of that digest, its name ("speed" or "speed
// 1.2.0") or its file. Names and files take precedence over prefixes.
func Named(modules []Module, text string) (Module, error) {
	want, err := digest.ParseTyped(text)
	if err != nil {
		var found []Module
		for _, m := range modules {
			if strings.EqualFold(text, m.Name) ||
				strings.EqualFold(strings.Join(strings.Fields(text), " "), m.Name+" "+m.Version) {
				found = append(found, m)
			}
		}
		if lasting := slices.DeleteFunc(slices.Clone(found), func(m Module) bool { return !m.lasting() }); len(lasting) > 0 {
			found = lasting
		}
		switch len(found) {
		case 1:
			return found[0], nil
		case 0:
		default:
			return Module{}, fmt.Errorf("%q is the name of %d modules%s", text, len(found), others(found))
		}
		file, err := userfile.Read(text, maxModuleBytes)
		if errors.Is(err, fs.ErrNotExist) {
			if begins := slices.DeleteFunc(slices.Clone(modules),
				func(m Module) bool { return !m.Digest.Begins(text) }); len(begins) == 1 {
				return begins[0], nil
			} else if len(begins) > 1 {
				return Module{}, fmt.Errorf("%q is a prefix of the SHA-256 of %d modules: %v", text, len(begins), begins)
			}
			return Module{}, fmt.Errorf("%q is neither the SHA-256 nor the name of an approved module, nor a file%s", text,
				others(modules))
		}
		if err != nil {
			return Module{}, err
		}
		want = digest.Plain(file)
	}
	for _, m := range modules {
		if m.Digest == want {
			return m, nil
		}
	}
	return Module{}, fmt.Errorf("module %s is not approved%s", want, others(modules))
}
