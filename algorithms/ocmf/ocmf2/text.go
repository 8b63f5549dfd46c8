package ocmf2

// largest bounds a number before it is multiplied by ten, so that nothing overflows.
const largest = 400_000_000_000_000_000

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// whole parses decimal digits. It returns -1 for anything else.
func whole(s string) int64 {
	if s == "" {
		return -1
	}
	var sum int64
	for i := range len(s) {
		if !isDigit(s[i]) || sum > largest {
			return -1
		}
		sum = 10*sum + int64(s[i]-'0')
	}
	return sum
}

// hexDigit returns the value of a hexadecimal digit, or -1.
func hexDigit(c byte) int64 {
	switch {
	case isDigit(c):
		return int64(c - '0')
	case c|32 >= 'a' && c|32 <= 'f':
		return int64(c|32-'a') + 10
	}
	return -1
}

// hexadecimal parses 1 to 12 hexadecimal digits. It returns -1 for anything else.
func hexadecimal(s string) int64 {
	if s == "" || len(s) > 12 {
		return -1
	}
	var sum int64
	for i := range len(s) {
		if hexDigit(s[i]) < 0 {
			return -1
		}
		sum = sum<<4 | hexDigit(s[i])
	}
	return sum
}

// decimal parses an unsigned JSON number, which may have leading zeros, in steps of 10^-places. It drops further
// digits, and returns -1 for anything else.
func decimal(s string, places int64) int64 {
	end := 0 // end of the digits before the exponent
	for end < len(s) && s[end]|32 != 'e' {
		end++
	}
	if end < len(s) {
		from, sign := end+1, int64(1)
		if from < len(s) && s[from] == '-' {
			from, sign = from+1, -1
		} else if from < len(s) && s[from] == '+' {
			from++
		}
		exponent := whole(s[from:])
		if exponent < 0 || exponent > 99 {
			return -1
		}
		places += sign * exponent
	}
	point := 0
	for point < end && s[point] != '.' {
		point++
	}
	if point == 0 {
		return -1
	}
	var sum int64
	wanted := int64(point) + places // digits of the result
	for i := range end {
		if i == point {
			continue
		}
		if !isDigit(s[i]) || wanted > 0 && sum > largest {
			return -1
		}
		if wanted > 0 {
			sum, wanted = 10*sum+int64(s[i]-'0'), wanted-1
		}
	}
	for ; wanted > 0; wanted-- {
		if sum > largest {
			return -1
		}
		sum *= 10
	}
	return sum
}

// timeForm is the form of a time. In it, 0 is any digit, + is either sign, and the comma may be a point.
const timeForm = "0000-00-00T00:00:00,000+0000"

// moment parses a time such as 2018-07-24T13:22:04,000+0200 as seconds since 1970. It returns 0 for a time before
// 1970, which an unset clock east of Greenwich shows, and -1 for invalid text.
func moment(s string) int64 {
	if len(s) < len(timeForm) {
		return -1
	}
	var part [8]int64 // year, month, day, hour, minute, second, thousandths, zone
	parts := 0
	for i := range len(timeForm) {
		want, c := timeForm[i], s[i]
		switch {
		case want == '0' && isDigit(c):
			part[parts] = 10*part[parts] + int64(c-'0')
		case want != '0' && c == want, want == '+' && c == '-', want == ',' && c == '.':
			parts++
		default:
			return -1
		}
	}
	if part[1] < 1 || part[1] > 12 || part[2] < 1 || part[2] > 31 || part[3] > 24 || part[4] > 59 || part[5] > 60 {
		return -1
	}
	month, year := (part[1]+9)%12, part[0] // from March on, so that a leap day comes last
	if part[1] <= 2 {
		year--
	}
	days := 365*year + year/4 - year/100 + year/400 + (306*month+5)/10 + part[2] - 1 - 719_468
	zone := 3600*(part[7]/100) + 60*(part[7]%100)
	if s[23] == '+' {
		zone = -zone
	}
	return max(0, 86_400*days+3600*part[3]+60*part[4]+part[5]+zone)
}

// clock returns the state that follows a time, as a 1-based index into ClockStates, or 0 if there is none.
func clock(s string) int64 {
	for i := range len(ClockStates) {
		if len(s) > len(timeForm) && s[len(s)-1] == ClockStates[i] {
			return int64(i) + 1
		}
	}
	return 0
}
