package ocmf2

// Register is an OBIS code: its groups A to F, one byte each, with A in bits 40 to 47.
type Register int64

// Registers that have no OBIS code.
const (
	None    Register = 0 // the records have no such register
	Unnamed Register = 1 // the readings omit RI; they count as a running total of imported energy
)

// Properties of a register.
const (
	imports = 1 << iota
	exports
	perSession
	compensated
)

// quantities lists the values of group C that count active energy: IEC 62056-6-1, table 25 of OCMF, and three codes
// that meters used before that table existed.
var quantities = [...]struct{ c, properties int64 }{
	{0x01, imports},
	{0x02, exports},
	{0x98, imports | compensated | perSession},
	{0x9C, imports | compensated},
	{0x9E, imports},
	{0xB0, imports},
	{0xB1, imports | compensated},
	{0xB2, imports | perSession},
	{0xB3, imports | compensated | perSession},
	{0xC0, exports},
	{0xC1, exports | compensated},
	{0xC2, exports | perSession},
	{0xC3, exports | compensated | perSession},
}

// properties returns 0 unless r is a register of active electrical energy.
func (r Register) properties() int64 {
	if r == Unnamed {
		return imports
	}
	a := int64(r >> 40)
	c := int64(r >> 24 & 255)
	d := int64(r >> 16 & 255)
	f := int64(r & 255)
	for _, q := range quantities {
		if a != 1 || d != 8 || c != q.c {
			continue
		}
		if f >= 100 && f != 255 { // makers number their resettable registers here, as in 1-0:1.8.0*198
			return q.properties | perSession
		}
		return q.properties
	}
	return 0
}

func (r Register) tariff() int64 { return int64(r >> 8 & 255) }

// rank orders the registers of one direction; the one with the highest rank is billed. The criteria, from the most
// important, are: loss-compensated over raw, all tariffs over a single tariff, and a running total over a register
// that restarts with each session.
func (r Register) rank() int {
	if r == Unnamed {
		return 1
	}
	rank := 2
	if r.Compensated() {
		rank += 4
	}
	if r.tariff() == 0 {
		rank += 2
	}
	if !r.PerSession() {
		rank++
	}
	return rank
}

// PerSession reports whether r restarts with each session. Other registers are running totals.
func (r Register) PerSession() bool { return r.properties()&perSession != 0 }

// Compensated reports whether r excludes the energy that is lost in the cable.
func (r Register) Compensated() bool { return r.properties()&compensated != 0 }

// obis parses a code such as 01-00:B3.08.00*FF, 1-b:1.8.0, 1-0:1.8.0*198 or 0100010800FF. A group of three digits is
// decimal and a shorter one is hexadecimal. A missing group F is 255. It returns None for anything else.
func obis(s string) Register {
	if s == "" {
		return Unnamed
	}
	if code := hexadecimal(s); len(s) == 12 && code>>40 > 0 {
		return Register(code)
	}
	code := int64(0)
	groups := 0
	from := 0
	for i := 0; i <= len(s); i++ {
		if i < len(s) && hexDigit(s[i]) >= 0 {
			continue
		}
		group := int64(-1)
		if i-from == 3 {
			group = whole(s[from:i])
		} else if i-from < 3 {
			group = hexadecimal(s[from:i])
		}
		if group < 0 || group > 255 || groups == 6 {
			return None
		}
		if i < len(s) && s[i] != "-:...."[groups] && (groups != 4 || s[i] != '*') {
			return None
		}
		code = code<<8 | group
		groups++
		from = i + 1
	}
	if groups == 5 {
		code, groups = code<<8|255, 6
	}
	if groups != 6 || code>>40 == 0 {
		return None
	}
	return Register(code)
}
