package intentions

import (
	"maps"
	"math/big"
	"slices"
)

// This file is the model of an upgrade, and uses no code of the product.
//
// The rule: each parameter of the new version is the quantity that the examiner gave for it, or else the old version's
// quantity of the same name. If there is none, or the new version cannot hold it exactly, the upgrade is refused.

// A unit is a power of ten times the base unit of its dimension.
type unit struct {
	symbol, dimension string
	power             int
}

var units = []unit{
	{"L", "volume", 0}, {"mL", "volume", -3}, {"m³", "volume", 3},
	{"m", "length", 0}, {"mm", "length", -3}, {"um", "length", -6},
	{"kg", "mass", 3}, {"g", "mass", 0}, {"t", "mass", 6},
	{"Hz", "frequency", 0}, {"kHz", "frequency", 3},
	{"1/K", "expansion", 0}, {"ppm/K", "expansion", -6},
	{"J/(kg K)", "specific heat", 0}, {"kJ/(kg K)", "specific heat", 3},
	{"%", "share", -2}, {"ppm", "share", -6},
	{"K", "kelvin", 0}, {"mK", "kelvin", -3}, {"°C", "celsius", 0}, {"pulses", "count", 0},
}

// A slot is a parameter of one version of a module.
type slot struct {
	name string
	unit
	scale int
}

// A quantity is an amount of the base unit of a dimension.
type quantity struct {
	dimension string
	amount    *big.Rat
}

// holding returns the quantity that a number in the slot stands for.
func (s slot) holding(number int64) quantity {
	amount := big.NewRat(number, 1)
	for range s.power + s.scale {
		amount.Mul(amount, big.NewRat(10, 1))
	}
	for range -s.power - s.scale {
		amount.Quo(amount, big.NewRat(10, 1))
	}
	return quantity{s.dimension, amount}
}

// An obstacle is a reason to refuse an upgrade, with the parameter that the refusal must name.
type obstacle struct{ reason, name string }

// upgraded returns the numbers of the new version. They are valid only if there are no obstacles.
func upgraded(old, given map[string]quantity, version []slot) (numbers []int64, obstacles []obstacle) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.ContainsFunc(version, func(s slot) bool { return s.name == name }) {
			obstacles = append(obstacles, obstacle{"dropped", name})
		}
	}
	known := maps.Clone(old)
	maps.Copy(known, given)
	for _, s := range version {
		q, ok := known[s.name]
		if !ok {
			obstacles = append(obstacles, obstacle{"new", s.name})
			continue
		}
		steps := new(big.Rat).Quo(q.amount, s.holding(1).amount)
		switch {
		case q.dimension != s.dimension:
			obstacles = append(obstacles, obstacle{"another dimension", s.name})
		case !steps.IsInt():
			obstacles = append(obstacles, obstacle{"inexact", s.name})
		case !steps.Num().IsInt64():
			obstacles = append(obstacles, obstacle{"too large", s.name})
		}
		numbers = append(numbers, steps.Num().Int64())
	}
	return numbers, obstacles
}
