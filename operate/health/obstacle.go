package health

import (
	"slices"
	"strings"
)

// Obstacle is a known reason why a node does not work, and one that starting the node would not remove.
type Obstacle struct {
	Found  string // follows the node's id in a sentence, such as "is not ready"
	Remedy string
}

// obstacles has the obstacles by node id.
type obstacles map[string]Obstacle

// describe returns a sentence for each of the nodes that has an obstacle.
func (o obstacles) describe(ids []string) []string {
	var sentences []string
	for _, id := range ids {
		if obstacle, ok := o[id]; ok {
			sentences = append(sentences, id+" "+obstacle.Found)
		}
	}
	return sentences
}

// unexplained returns the nodes that have no obstacle.
func (o obstacles) unexplained(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, ok := o[id]
		return ok
	})
}

// advise joins the remedies of the nodes' obstacles with forOthers, the advice for the remaining nodes, which may be
// empty.
func (o obstacles) advise(ids []string, forOthers string) string {
	var steps []string
	for _, id := range ids {
		if obstacle, ok := o[id]; ok {
			steps = append(steps, "for "+id+", "+obstacle.Remedy)
		}
	}
	if forOthers != "" {
		steps = append(steps, forOthers)
	}
	return strings.Join(steps, ". Also, ")
}
