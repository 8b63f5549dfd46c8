package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"strings"

	"golang.org/x/tools/go/packages"
)

// kind is a kind of statement.
type kind struct {
	name        string     // the name of the constant without "Type", which is also the name of the message
	payloadType string     // the value of the constant
	content     types.Type // a pointer to the decoded payload
}

// kinds is a list of kinds, ordered by name.
type kinds []kind

// groups are the abbreviations that a note may use. They are closed: a kind that joined a group would be ignored
// wherever the group is, without a decision. A note lists any newer kind by name.
var groups = map[string][]string{
	"governance": {"NetworkConfig", "NodeRegistration", "NodeRevocation"},
	"modules":    {"Approval", "AlgorithmStatus"},
	"meters":     {"MeterRegistration", "MeterStatus", "MeterParameters", "MeterKeyRollover", "MeterReverification"},
	"canaries":   {"CanaryCommitment", "CanaryReveal"},
	"retention":  {"EvidenceErasure", "RawVectorExpiry"},
	"oversight":  {"Responsibility", "Surveillance"},
}

// readKinds returns a kind for each Type constant of core/record.
func readKinds(pkgs []*packages.Package) (kinds, error) {
	scopes := map[string]*types.Scope{}
	for _, pkg := range pkgs {
		scopes[strings.TrimPrefix(pkg.PkgPath, module)] = pkg.Types.Scope()
	}
	record := scopes["core/record"]
	if record == nil {
		return nil, errors.New("package core/record was not loaded")
	}
	var known kinds
	for _, identifier := range record.Names() {
		name, hasPrefix := strings.CutPrefix(identifier, "Type")
		declared, isConstant := record.Lookup(identifier).(*types.Const)
		if !hasPrefix || !isConstant {
			continue
		}
		home := "gen/lacre/record/v1"
		switch name {
		case "EventReport", "RecoveryLock": // signed payloads that are not statements
			continue
		case "Approval": // JSON, not protobuf
			home = "core/approval"
		}
		if scopes[home] == nil || scopes[home].Lookup(name) == nil {
			return nil, fmt.Errorf("core/record declares %s, but %s has no type %s", identifier, home, name)
		}
		known = append(known, kind{
			name:        name,
			payloadType: constant.StringVal(declared.Val()),
			content:     types.NewPointer(scopes[home].Lookup(name).Type()),
		})
	}
	if len(known) == 0 {
		return nil, errors.New("core/record declares no Type constants")
	}
	return known, nil
}

// isNamedBy reports whether e stands for k: as a type, as an empty value of that type, or as a string constant.
func (k kind) isNamedBy(e ast.Expr, info *types.Info) bool {
	expression := info.Types[e]
	if expression.IsType() || isEmptyValue(e) {
		return types.Identical(expression.Type, k.content) || k.isEmbeddedIn(expression.Type)
	}
	if expression.Value == nil || expression.Value.Kind() != constant.String {
		return false
	}
	text := constant.StringVal(expression.Value)
	return text == k.payloadType || text == k.name || text == "lacre.record.v1."+k.name
}

// isEmptyValue reports whether e has the form new(T), T{} or &T{}.
func isEmptyValue(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.CallExpr:
		function, ok := e.Fun.(*ast.Ident)
		return ok && function.Name == "new"
	case *ast.CompositeLit:
		return len(e.Elts) == 0
	case *ast.UnaryExpr:
		return isEmptyValue(e.X)
	}
	return false
}

// isEmbeddedIn reports whether t is a struct that embeds k's content. Package state attaches its rules in that way.
func (k kind) isEmbeddedIn(t types.Type) bool {
	wrapper, ok := t.Underlying().(*types.Struct)
	if !ok {
		return false
	}
	for field := range wrapper.Fields() {
		if field.Embedded() && types.Identical(field.Type(), k.content) {
			return true
		}
	}
	return false
}
