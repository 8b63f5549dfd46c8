/*
 * A sensor unit on a Cortex-M0. It records two loops, signs the recording, keeps the sample in flash, and sends it to
 * examples/relay until it is certified. docs/tutorials/firmware.md explains how to boot it in QEMU.
 *
 * After a reset it signs nothing until the relay has answered two questions. The position shows whether the flash is
 * an old copy (F13). The head has a block and the time, which this board loses with its power.
 */
#include <string.h>

#include "board.h"
#include "clock.h"
#include "identity.h"
#include "lacre_line.h"
#include "send.h"
#include "storage.h"

enum { SECOND = 1000000, REPEAT_AFTER = 5 * SECOND, HEAD_EVERY = 60 * SECOND, HEARTBEAT_EVERY = 60 * SECOND };

/* The heartbeats' status flags. Samples have none, because these conditions do not affect a recording. */
enum { STATUS_FULL = 1, STATUS_REFUSED = 2, STATUS_CORRUPT = 4, STATUS_MISSED_VEHICLE = 8 /* since the reset */ };

static struct lacre_meter meter;
static struct lacre_outbox box;
static enum { NEEDS_POSITION, NEEDS_TIME, READY } phase;
static bool missed_vehicle;

/* The uptime at which each kind of line is sent next. Zero means at once. */
static struct {
    uint64_t question;
    uint64_t sample;
    uint64_t heartbeat;
} due;

/* The relay is outside the seal, so the time that it reports is always signed as LACRE_NOT_SYNCHRONISED (F8). */
static struct clock clock;

static int64_t now(void)
{
    return clock_read(&clock, uptime_micros());
}

static void on_position(const struct lacre_position *position)
{
    struct lacre_state state = *lacre_outbox_state(&box);
    switch (lacre_resume(&meter, identity_verify, &state, position)) {
    case LACRE_PLACE_CURRENT:
        break;
    case LACRE_PLACE_ADVANCED:
        storage_require(lacre_outbox_advance(&box, &state));
        report_number("alarm: the flash was an old copy; continuing after sample #", state.next_counter - 1);
        break;
    case LACRE_PLACE_CONFLICT:
        halt("this key has signed two samples with one counter: inform the notified body");
    default:
        report("alarm: this meter did not sign the relay's position; check the relay's meter directory");
        return;
    }
    phase = NEEDS_TIME;
    due.question = 0;
}

static void on_head(const struct lacre_line *line)
{
    enum lacre_outbox_result result = lacre_outbox_set_block(&box, &line->block, (uint32_t)(uptime_micros() / SECOND));
    if (result == LACRE_OUTBOX_WRONG_ARGUMENT)
        return; /* the line names no block */
    storage_require(result);
    clock_set(&clock, uptime_micros(), line->now_unix_nano);

    struct lacre_state state = *lacre_outbox_state(&box);
    if (lacre_correct_time(&state, now())) {
        storage_require(lacre_outbox_advance(&box, &state));
        report("alarm: the previous sample is dated in the future");
    }

    if (phase != READY)
        report_number("ready for sample #", lacre_outbox_state(&box)->next_counter);
    phase = READY;
    due.question = uptime_micros() + HEAD_EVERY;
}

/* Handles the answer about the oldest queued sample, which is the only one in flight. */
static void on_verdict(const struct lacre_line *line, bool certified)
{
    uint64_t began = uptime_micros();
    struct lacre_outbox_entry entry;
    if (!storage_oldest(&box, LACRE_OUTBOX_QUEUED, &entry))
        return;
    if (line->counter != entry.counter || memcmp(line->digest, entry.digest, sizeof entry.digest) != 0)
        return;

    if (certified) {
        storage_require(lacre_outbox_receipt(&box, entry.counter, entry.digest));
        report_number("cost: # us to release", uptime_micros() - began);
        report_number("sample # is certified", entry.counter);
    } else {
        storage_require(lacre_outbox_refuse(&box, entry.counter, entry.digest));
        report_number("alarm: sample # is refused, and stays in flash; the relay's log has the reason", entry.counter);
    }
    due.sample = 0;
}

/* Handles at most one line, so that a flood of lines cannot keep the unit from measuring. Returns false if no more
 * input is waiting. */
static bool receive(void)
{
    static char text[LACRE_LINE_SIZE(0)];
    static struct lacre_line_reader reader = {.text = text, .capacity = sizeof text};
    struct lacre_line line;
    enum lacre_line_kind kind = LACRE_LINE_INCOMPLETE;
    while (kind == LACRE_LINE_INCOMPLETE) {
        char byte;
        if (!serial_read(&byte))
            return false;
        kind = lacre_line_read(&reader, byte, &line);
    }

    if (kind == LACRE_LINE_POSITION && phase == NEEDS_POSITION)
        on_position(&line.position);
    else if (kind == LACRE_LINE_HEAD && clock.asked)
        on_head(&line);
    else if (kind == LACRE_LINE_CERTIFIED || kind == LACRE_LINE_REJECTED)
        on_verdict(&line, kind == LACRE_LINE_CERTIFIED);
    return true;
}

static void miss_vehicle(const char *alarm)
{
    missed_vehicle = true;
    report(alarm);
}

static void store(const struct lacre_capture *capture)
{
    uint64_t began = uptime_micros();
    enum lacre_result cause = LACRE_OK;
    enum lacre_outbox_result result = lacre_outbox_capture(&box, &meter, capture, &cause);
    if (result == LACRE_OUTBOX_FULL) {
        miss_vehicle("alarm: missed a vehicle: the outbox is full");
    } else if (result == LACRE_OUTBOX_NOT_SIGNED && cause == LACRE_WRONG_TIME) {
        miss_vehicle("alarm: missed a vehicle: the clock is behind the previous sample");
        due.question = 0;
    } else if (result == LACRE_OUTBOX_NOT_SIGNED) {
        report_number("alarm: lacre_result #", cause);
        halt("the capture cannot be signed: replace the unit");
    } else {
        storage_require(result);
        report_number("cost: # us to sign and store", uptime_micros() - began);
        report_number("sample # is stored", lacre_outbox_state(&box)->next_counter - 1);
    }
}

static void measure(void)
{
    static uint8_t raw[MAX_RAW_SIZE];
    struct lacre_capture capture = {
        .captured_at_unix_nano = now(),
        .clock = LACRE_NOT_SYNCHRONISED,
        .known = lacre_outbox_state(&box)->known,
        .raw = raw,
    };
    capture.samples_per_channel = detector_record(raw, sizeof raw);
    if (phase != READY)
        miss_vehicle("alarm: missed a vehicle: the time is unknown");
    else if (capture.samples_per_channel == 0)
        miss_vehicle("alarm: missed a vehicle: the recording is too long or incomplete");
    else
        store(&capture);
}

static void ask(void)
{
    if (phase != NEEDS_POSITION)
        clock_ask(&clock, uptime_micros());
    send_question(phase == NEEDS_POSITION ? LACRE_ASK_POSITION : LACRE_ASK_HEAD);
    due.question = uptime_micros() + REPEAT_AFTER;
}

static void deliver(void)
{
    uint64_t began = uptime_micros();
    struct lacre_outbox_entry entry;
    if (!storage_oldest(&box, LACRE_OUTBOX_QUEUED, &entry))
        return;
    send_sample(&box, &entry);
    report_number("cost: # us to send", uptime_micros() - began);
    due.sample = uptime_micros() + REPEAT_AFTER;
}

static uint32_t status_flags(void)
{
    uint32_t refused = lacre_outbox_count(&box, LACRE_OUTBOX_REFUSED);
    uint32_t corrupt = lacre_outbox_count(&box, LACRE_OUTBOX_CORRUPT);
    uint32_t flags = missed_vehicle ? STATUS_MISSED_VEHICLE : 0;
    if (lacre_outbox_count(&box, LACRE_OUTBOX_QUEUED) + refused + corrupt == STORAGE_SLOTS)
        flags |= STATUS_FULL;
    if (refused > 0)
        flags |= STATUS_REFUSED;
    if (corrupt > 0)
        flags |= STATUS_CORRUPT;
    return flags;
}

static void beat(void)
{
    struct lacre_heartbeat heartbeat;
    uint32_t flags = status_flags();
    if (lacre_live(&meter, lacre_outbox_state(&box), now(), LACRE_NOT_SYNCHRONISED, flags, &heartbeat) == LACRE_OK) {
        send_heartbeat(&heartbeat);
        report_number("sent a heartbeat with status #", flags);
    } else {
        report("alarm: the heartbeat cannot be signed");
    }
    due.heartbeat = uptime_micros() + HEARTBEAT_EVERY;
}

static void report_stack(void)
{
    static size_t reported;
    size_t used = stack_high_water();
    if (used > reported)
        report_number("cost: # bytes of stack", used);
    reported = used;
}

int main(void)
{
    board_start();
    identity_load(&meter);
    storage_open(&box);
    report_number("started with # queued; waiting for the relay", lacre_outbox_count(&box, LACRE_OUTBOX_QUEUED));

    for (;;) {
        bool more_input = receive();
        if (uptime_micros() >= due.question)
            ask();
        if (phase == READY && uptime_micros() >= due.heartbeat)
            beat();
        if (detector_triggered())
            measure();
        if (phase == READY && uptime_micros() >= due.sample)
            deliver();
        report_stack();
        if (!more_input)
            board_sleep();
    }
}
