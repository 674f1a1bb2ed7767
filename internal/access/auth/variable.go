package auth

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// maxVariables is the most variables of one binding. A pass carries the value of each.
const maxVariables = 4

// Variable fills the segment {Name} in the rules of a binding's roles with a claim of the JWT.
type Variable struct {
	Name  string
	Claim string // as in a Condition
}

// variablesOf returns the variables of a stored binding. The single-role form has none, because nodes below
// format.SeveralRoles ignore them.
func variablesOf(m *metapb.Binding) []Variable {
	if m.GetRole() != "" {
		return nil
	}
	return lists.Map(m.GetVariables(), func(v *metapb.Binding_Variable) Variable {
		return Variable{Name: v.GetName(), Claim: v.GetClaim()}
	})
}

func checkVariables(variables []Variable) error {
	if len(variables) > maxVariables {
		return dsv.Invalid("variables", fmt.Sprintf("must be at most %d", maxVariables))
	}
	for i, v := range variables {
		if !IsVariableName(v.Name) {
			return dsv.Invalid("variable", fmt.Sprintf("%.40q must be 1 to 32 of [A-Za-z0-9_-], and begin with a letter", v.Name))
		}
		if i > 0 && variables[i-1].Name >= v.Name {
			return dsv.Invalid("variables", "must be sorted, and each be named once")
		}
		if err := checkText("the claim of variable "+v.Name, v.Claim); err != nil {
			return err
		}
	}
	return nil
}

// VariableError says that a claim of a JWT cannot fill a variable.
type VariableError struct {
	Variable
	Got []string // empty if the claim is missing
}

func (e *VariableError) Error() string {
	if len(e.Got) == 0 {
		return fmt.Sprintf("claim %q is missing, which fills {%s}", e.Claim, e.Name)
	}
	return fmt.Sprintf("claim %q is %.200q, which cannot fill {%s}: that takes one string of 1 to 63 of [A-Za-z0-9._-]",
		e.Claim, strings.Join(e.Got, ", "), e.Name)
}

// Values returns what a JWT gives each of the binding's variables. The error is a *VariableError.
func (b *Binding) Values(claims map[string]any) ([]string, error) {
	var values []string
	for _, v := range b.Variables {
		value, _ := claimValue(claims, v.Claim).(string)
		if !IsVariableValue(value) {
			return nil, &VariableError{Variable: v, Got: ClaimValues(claims, v.Claim)}
		}
		values = append(values, value)
	}
	return values, nil
}

// valuesByName pairs a result of Values with the names of the variables.
func (b *Binding) valuesByName(values []string) map[string]string {
	if len(values) == 0 {
		return nil
	}
	byName := make(map[string]string, len(values))
	for i, v := range b.Variables {
		byName[v.Name] = values[i]
	}
	return byName
}
