package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

const (
	maxFrameBytes = 16 << 10 // a telegram has about 1 kB, plus a text message of up to 2 kB
	crcDigits     = 4        // some meters omit leading zeros
)

// readFrame returns the bytes from the next "/" to the end of the CRC. It skips noise and unfinished telegrams.
func readFrame(r *bufio.Reader) ([]byte, error) {
	var frame []byte
	crcAt := 0 // the position after the "!", or 0 before it
	for {
		c, err := r.ReadByte()
		inCRC := crcAt > 0
		switch {
		case errors.Is(err, io.EOF) && inCRC && len(frame) > crcAt:
			return frame, nil
		case err != nil:
			return nil, err
		case c == '/':
			frame = append(frame[:0], c)
			crcAt = 0
		case len(frame) == 0: // noise between telegrams
		case inCRC && c == 0: // the other half of a character in UTF-16
		case inCRC && strings.ContainsRune("\r\n\t ", rune(c)), len(frame) == maxFrameBytes:
			return frame, nil
		default:
			frame = append(frame, c)
			if c == '!' {
				crcAt = len(frame)
			} else if inCRC && len(frame) == crcAt+crcDigits {
				return frame, nil
			}
		}
	}
}

// verifiedBody returns the text before a frame's "!", as the meter sent it. It undoes the usual changes to a saved
// capture, and returns only a text that matches the frame's CRC.
func verifiedBody(frame []byte) (string, error) {
	body, sum, ended := strings.Cut(string(frame), "!")
	if ended && sum == "" {
		return "", errors.New("it has no CRC: DSMR 2 and 3 are not supported")
	}
	stated, err := strconv.ParseUint(sum, 16, 16)
	if err != nil {
		return "", fmt.Errorf("its CRC is wrong: got %.8q, want up to four hexadecimal digits", sum)
	}
	withCRLF := restoreLineEnds(body)
	for _, candidate := range []string{body, withCRLF, restoreLayout(withCRLF)} {
		if uint64(crc16(candidate+"!")) == stated {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("its CRC is wrong: got %q, want %04X; if this persists, check the cable, or record the "+
		"port again and do not edit the file", sum, crc16(withCRLF+"!"))
}

var (
	lineEnd  = regexp.MustCompile(`\r*\n|\r`)
	dataLine = regexp.MustCompile(`\d+-\d+:\d+\.\d+\.\d+\S*\(.*\)`)
)

// restoreLineEnds ends every line with CR LF. It first removes NULs, which converts ASCII text from UTF-16.
func restoreLineEnds(body string) string {
	return lineEnd.ReplaceAllString(strings.ReplaceAll(body, "\x00", ""), "\r\n")
}

// restoreLayout returns the header, one empty line and the data lines, without any text around those lines.
func restoreLayout(body string) string {
	header, data, _ := strings.Cut(body, "\r\n")
	return strings.TrimSpace(header) + "\r\n\r\n" + strings.Join(dataLine.FindAllString(data, -1), "\r\n") + "\r\n"
}

// crc16 computes CRC-16/ARC: the polynomial x^16 + x^15 + x^2 + 1, least significant bit first, starting from 0.
func crc16(text string) (crc uint16) {
	for i := range 8 * len(text) {
		bit := (crc ^ uint16(text[i/8]>>(i%8))) & 1
		crc = crc>>1 ^ bit*0xA001
	}
	return crc
}
