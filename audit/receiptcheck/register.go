package receiptcheck

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
)

// registerMagic is the first line of a register file. The register proof follows it.
const registerMagic = "lacre/register-proof/v1\n"

// MaxRegisterFileBytes is the size limit of a register file.
const MaxRegisterFileBytes = len(registerMagic) + receipt.MaxRegisterProofBytes

// RegisterFile returns the content of the file that holds a bundle's register proof, or nil for an empty proof.
func RegisterFile(proof []byte) []byte {
	if len(proof) == 0 {
		return nil
	}
	return append([]byte(registerMagic), proof...)
}

// IsRegisterFile reports whether content begins like a register file.
func IsRegisterFile(content []byte) bool { return bytes.HasPrefix(content, []byte(registerMagic)) }

// registerFile is the register file that accompanies the verified file. The zero value means none.
type registerFile struct {
	name  string
	proof []byte
	err   error // why the file cannot be read
}

func readRegister(file File) registerFile {
	name, content, err := read(file.Register)
	proof, ok := bytes.CutPrefix(content, []byte(registerMagic))
	switch {
	case err != nil || content == nil:
		return registerFile{name: name, err: err}
	case !ok || len(proof) == 0:
		return registerFile{name: name, err: fmt.Errorf("want the line %q and a proof", registerMagic)}
	}
	return registerFile{name: name, proof: proof}
}

// problem returns a message if the file exists but does not prove that the standing in c is
// complete.
func (r registerFile) problem(c *receipt.Contents) string {
	err := r.err
	if c != nil && c.RegisterError != nil {
		if c.Register != nil {
			return fmt.Sprintf("%s proves that statements were left out: %v; ask another replica", r.name,
				c.RegisterError)
		}
		err = c.RegisterError
	}
	if err == nil {
		return ""
	}
	return fmt.Sprintf("%s is not used: %v; fetch the files again", r.name, err)
}
