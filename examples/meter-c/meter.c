/*
 * A meter on a serial line, simulated on a PC: the line is stdin and stdout, the secure element a key file, the flash a
 * file, the converter a recording. examples/relay is at the other end and describes the lines.
 *
 *   cc -o meter meter.c host.c lacre_meter.c sha256.c -lcrypto
 *   mkfifo line
 *   ./meter NETWORK-ID METER KEY.pem MEMORY RECORDING.csv < line | relay .. > line
 *
 * Without a recording it only sends heartbeats. With -DWIDE, the recording has counts of up to 32 bits.
 */
#define _POSIX_C_SOURCE 200809L

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "host.h"

#ifndef WIDE
#define WIDE 0
#endif

enum { CHANNELS = WIDE ? 4 : 2, RATE_MILLIHERTZ = 1000000, MAX_VALUES = 4096 /* in one channel */ };

/* All state that must survive a power cut. At most one sample is pending; a faster meter needs a ring buffer. */
static struct {
    struct lacre_state state;
    bool waits; /* for its receipt */
    struct lacre_sample sample;
    size_t raw_size;
    uint8_t raw[2 * CHANNELS * MAX_VALUES];
} memory;

static const char *memory_file;

static void fail(const char *what)
{
    fprintf(stderr, "meter: %s\n", what);
    exit(1);
}

static void load(void)
{
    FILE *file = fopen(memory_file, "rb");
    if (!file) {
        memory.state.next_counter = 1; /* a new meter or lost memory: the relay will send the position */
        return;
    }
    if (fread(&memory, sizeof memory, 1, file) != 1)
        fail("the memory is damaged");
    fclose(file);
}

/* The old copy stays until the new one is complete. */
static void store(void)
{
    char new_file[4096];
    snprintf(new_file, sizeof new_file, "%s.new", memory_file);
    FILE *file = fopen(new_file, "wb");
    if (!file || fwrite(&memory, sizeof memory, 1, file) != 1 || fflush(file) != 0 || fsync(fileno(file)) != 0 ||
        fclose(file) != 0 || rename(new_file, memory_file) != 0)
        fail("the memory cannot be written");
}

static bool read_digest(const char *text, uint8_t digest[32])
{
    for (size_t i = 0; i < 32; i++) {
        if (sscanf(text + 2 * i, "%2hhx", &digest[i]) != 1)
            return false;
    }
    return true;
}

/* Handles one line from the relay. Returns true if the relay has restarted and therefore knows of no sample. */
static bool listen(void)
{
    char line[256], digest[65], reason[65];
    uint64_t number;
    int64_t seconds;
    struct lacre_block block;

    if (!fgets(line, sizeof line, stdin))
        fail("the relay is gone; what waits is sent after the next start");
    if (sscanf(line, "block %" SCNu64 " %64s %" SCNd64, &block.height, digest, &seconds) == 3 &&
        read_digest(digest, block.header)) {
        block.certified_at_unix_nano = seconds * 1000000000;
        memory.state.known = block;
    } else if (sscanf(line, "place %" SCNu64 " %64s", &number, digest) == 2 && read_digest(digest, block.header)) {
        if (lacre_continue(&memory.state, number, block.header))
            fprintf(stderr, "meter: the memory was lost or old: going on after sample %" PRIu64 "\n", number);
        return true;
    } else if (sscanf(line, "receipt %" SCNu64, &number) == 1 && number == memory.sample.counter) {
        fprintf(stderr, "meter: sample %" PRIu64 " is certified\n", number);
        memory.waits = false;
    } else if (sscanf(line, "refused %" SCNu64 " %64s", &number, reason) == 2 && number == memory.sample.counter) {
        fprintf(stderr, "meter: sample %" PRIu64 " is refused: %s\n", number, reason);
        memory.waits = false; /* a real meter keeps it elsewhere: a refusal is unproven */
    }
    return false;
}

static void deliver(void)
{
    while (memory.waits) {
        print_sample(&memory.sample, memory.raw, memory.raw_size);
        while (memory.waits && !listen())
            ;
    }
    store();
}

static int16_t rounded(double x) { return (int16_t)(x < 0 ? x - 0.5 : x + 0.5); }

/* Stores one number of the recording: a wide count, or per mille. */
static void put(int16_t values[CHANNELS][MAX_VALUES], size_t column, uint32_t i, double x)
{
    if (!WIDE)
        values[column][i] = rounded(5000 * x);
    else if (x >= INT32_MIN && x <= INT32_MAX && x == (int32_t)x)
        lacre_split_wide((int32_t)x, &values[2 * column][i], &values[2 * column + 1][i]);
    else
        fail("the recording has a count that is not a whole number of 32 bits");
}

/* Reads the recording, one line of two values for each instant, and returns the number of lines. A file in
 * any other form is not signed, because a decimal comma would produce wrong values. */
static uint32_t convert(const char *recording, int16_t values[CHANNELS][MAX_VALUES])
{
    char line[256];
    double first, second;
    uint32_t count = 0;
    FILE *file = fopen(recording, "r");
    if (!file)
        fail("the recording cannot be read");
    while (fgets(line, sizeof line, file)) {
        int end = 0;
        if (sscanf(line, "%lf,%lf %n", &first, &second, &end) != 2 || line[end]) {
            if (count && line[0] != '#' && line[strspn(line, " \t\r\n")])
                fail("the recording has a line that is not two numbers, such as 0.25,0.5");
            continue; /* a comment, a title or an empty line */
        }
        if (count == MAX_VALUES)
            fail("the recording has too many lines");
        put(values, 0, count, first);
        put(values, 1, count++, second);
    }
    fclose(file);
    if (!count)
        fail("the recording has no line of two numbers, such as 0.25,0.5");
    return count;
}

static int64_t now(void)
{
    struct timespec time;
    timespec_get(&time, TIME_UTC);
    return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

static void measure(const struct lacre_meter *meter, const char *recording)
{
    static int16_t values[CHANNELS][MAX_VALUES];
    struct lacre_capture capture = {
        .captured_at_unix_nano = now(), .clock = LACRE_NOT_SYNCHRONISED, .known = memory.state.known, .raw = memory.raw};

    capture.samples_per_channel = convert(recording, values);
    size_t channel_size = 2 * capture.samples_per_channel;
    for (size_t c = 0; c < CHANNELS; c++)
        lacre_raw(values[c], capture.samples_per_channel, memory.raw + c * channel_size);
    memory.raw_size = CHANNELS * channel_size;

    if (lacre_sign(meter, &memory.state, &capture, &memory.sample) != LACRE_OK)
        fail("the capture was not signed: look at the clock");
    memory.waits = true;
    store(); /* before any part of the sample is sent */
}

static void live(const struct lacre_meter *meter)
{
    struct lacre_heartbeat heartbeat = {0};
    if (lacre_live(meter, &memory.state, now(), LACRE_NOT_SYNCHRONISED, 0, &heartbeat) != LACRE_OK)
        fail("the heartbeat was not signed: look at the clock");
    print_heartbeat(&heartbeat);
    fprintf(stderr, "meter: sent a heartbeat\n");
}

int main(int argc, char **argv)
{
    struct lacre_meter meter = {
        .channels = CHANNELS, .sample_rate_millihertz = RATE_MILLIHERTZ, .sign = element_sign};

    if (argc < 5 || argc > 6 || strlen(argv[1]) != 64 || !read_digest(argv[1], meter.network_id) ||
        strlen(argv[2]) > LACRE_MAX_ID) {
        fprintf(stderr, "usage: meter NETWORK-ID METER KEY.pem MEMORY [RECORDING.csv] < LINE > LINE\n");
        return 64;
    }
    strcpy(meter.meter_id, argv[2]);
    meter.element = element_open(argv[3]);
    memory_file = argv[4];
    load();
    listen(); /* place: sign nothing before */
    listen(); /* block */
    deliver(); /* the sample that was pending at power loss */
    if (argc == 6)
        measure(&meter, argv[5]);
    else
        live(&meter);
    deliver();
    return 0;
}
