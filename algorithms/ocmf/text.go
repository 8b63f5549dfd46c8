package ocmf

// decimal parses an unsigned decimal number in steps of 10^-places, and drops further digits. It returns -1 for
// anything else.
func decimal(s string, places int) int64 {
	const most = 400_000_000_000_000_000 // can be multiplied by ten without overflow
	if s == "" || !isDigit(s[0]) {
		return -1
	}
	var sum int64
	point := false
	for i := range len(s) {
		if s[i] == '.' && !point {
			point = true
			continue
		}
		if !isDigit(s[i]) || sum > most {
			return -1
		}
		if !point || places > 0 {
			sum = 10*sum + int64(s[i]-'0')
		}
		if point {
			places--
		}
	}
	for ; places > 0; places-- {
		if sum > most {
			return -1
		}
		sum *= 10
	}
	return sum
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// moment parses a time such as 2018-07-24T13:22:04,000+0200 as seconds since 1970. It returns -1 for a time before
// 1970 and for invalid input.
func moment(s string) int64 {
	const form = "0000-00-00T00:00:00,000+0000" // 0 stands for any digit, and + for either sign
	if len(s) < len(form) {
		return -1
	}
	var part [8]int64 // year, month, day, hour, minute, second, thousandths, zone
	parts := 0
	for i := range len(form) {
		switch {
		case form[i] == '0' && isDigit(s[i]):
			part[parts] = 10*part[parts] + int64(s[i]-'0')
		case form[i] == '+' && (s[i] == '+' || s[i] == '-'), form[i] != '0' && s[i] == form[i]:
			parts++
		default:
			return -1
		}
	}
	if part[1] < 1 || part[1] > 12 || part[2] < 1 || part[2] > 31 {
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
	return max(-1, 86_400*days+3600*part[3]+60*part[4]+part[5]+zone)
}
