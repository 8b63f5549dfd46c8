/*
 * An outbox in NOR flash. It stores a meter's state together with each signed sample, and keeps the sample until its
 * receipt arrives (rules F3, F4 and F8 to F11 in docs/formats.md). The power may fail at any moment.
 *
 * Compile lacre_outbox.c and lacre_outbox_journal.c, which describe the layout and its limits. They need no heap.
 * Calls on one outbox must not overlap.
 *
 * The flash must confine an interrupted programming to the 32 bytes being programmed. Both copies of the state can
 * share a sector, so on a chip that can corrupt the whole sector, a power cut can leave the outbox DAMAGED.
 *
 *   1. After every reset, call lacre_outbox_open().
 *   2. lacre_outbox_capture() signs and stores a capture. It does not return the signature.
 *   3. lacre_outbox_next() finds the oldest queued sample. Send it in pieces from lacre_outbox_read().
 *   4. Record the answer with lacre_outbox_receipt() or lacre_outbox_refuse().
 */
#ifndef LACRE_OUTBOX_H
#define LACRE_OUTBOX_H

#include "lacre_meter.h"

enum {
    LACRE_OUTBOX_MAX_SLOTS = 1024,
    LACRE_OUTBOX_SLOT_OVERHEAD = 192,  /* bytes of a slot that cannot hold a header or raw vector */
    LACRE_OUTBOX_BLOCK_SECONDS = 3600, /* see lacre_outbox_set_block() */
};

/* A region of flash: first the journal, then slots for one sample each. Addresses count from the region's start.
 * The numbers must not change after provisioning.
 *
 * Each callback returns when the chip has finished, and returns false on failure. */
struct lacre_flash {
    uint32_t sector_size;     /* the unit of erasing: a multiple of 32, and at least 512 + slots */
    uint32_t journal_sectors; /* at least 4; a fifth of the region suits samples of 3 KB */
    uint32_t slot_sectors;    /* in each slot: for the overhead, the largest header and the largest raw vector */
    uint32_t slots;           /* 1 to LACRE_OUTBOX_MAX_SLOTS */

    /* Reads at any alignment. An ECC error is not a failure, because a power cut can cause one: return true, with
     * any bytes. Some chips, such as STM32s with ECC, raise an NMI or a bus fault when a torn word is read. The fault
     * handler must then clear the error and let the read continue, or the meter can halt at every start. */
    bool (*read)(void *chip, uint32_t address, void *bytes, size_t size);
    /* Programs 32 bytes at a multiple of 32, once after each erase, from a buffer that is aligned to 8 bytes. This
     * suits every chip whose unit of programming divides 32, and never crosses a program page. */
    bool (*program)(void *chip, uint32_t address, const void *bytes, size_t size);
    /* Erases the sector that starts at address. */
    bool (*erase)(void *chip, uint32_t address);
    void *chip; /* passed to the callbacks */
};

enum lacre_outbox_result {
    LACRE_OUTBOX_OK,
    LACRE_OUTBOX_NOT_FOUND,      /* no such sample */
    LACRE_OUTBOX_FULL,           /* raise an alarm (F11); a receipt or a discard frees a slot */
    LACRE_OUTBOX_BLANK,          /* the flash has no state: an operator must provision it */
    LACRE_OUTBOX_DAMAGED,        /* the state is unreadable or out of date: an operator must provision the flash */
    LACRE_OUTBOX_FLASH_FAILED,   /* the change may or may not be stored, and the outbox is closed: open it again */
    LACRE_OUTBOX_CLOSED,         /* open the outbox first */
    LACRE_OUTBOX_PROVISIONED,    /* the flash already has a valid state: open it */
    LACRE_OUTBOX_WRONG_GEOMETRY, /* see struct lacre_flash */
    LACRE_OUTBOX_WRONG_ARGUMENT, /* see the function's comment */
    LACRE_OUTBOX_TOO_LARGE,      /* the sample is larger than a slot */
    LACRE_OUTBOX_NOT_SIGNED      /* lacre_sign() failed */
};

/* Every stored sample is in one list, and occupies only its own slot. */
enum lacre_outbox_list {
    LACRE_OUTBOX_QUEUED = 1,
    LACRE_OUTBOX_REFUSED = 2,
    LACRE_OUTBOX_CORRUPT = 3 /* its checksum failed: raise an alarm */
};

enum lacre_outbox_part { LACRE_OUTBOX_HEADER, LACRE_OUTBOX_SIGNATURE /* 64 bytes */, LACRE_OUTBOX_RAW };

/* Describes a stored sample. If the description itself is corrupt, all fields but slot are zero. */
struct lacre_outbox_entry {
    uint64_t counter;
    int64_t captured_at_unix_nano;
    uint8_t digest[32];
    uint32_t header_size;
    uint32_t raw_size;
    uint32_t checksum; /* private */
    uint32_t slot;     /* private */
};

/* All fields are private. An outbox of zeros is closed. */
struct lacre_outbox {
    const struct lacre_flash *flash;
    bool open;
    bool block_unsaved;
    uint32_t block_saved_at; /* uptime in seconds */
    uint32_t journal_end;    /* the address after the newest record */
    uint32_t next_slot;
    uint64_t sequence;
    struct lacre_state state;
    uint8_t lists[LACRE_OUTBOX_MAX_SLOTS / 4]; /* two bits for each slot: its list, or 0 if it is free */
};

/* Loads the state and completes or drops an interrupted change. This erases one sector of the journal, unless the
 * flash is BLANK or DAMAGED. flash must outlive the outbox. */
enum lacre_outbox_result lacre_outbox_open(struct lacre_outbox *box, const struct lacre_flash *flash);

/* Gives BLANK or DAMAGED flash a state from lacre_provision(), and opens the outbox. Call it only on an
 * operator's command, never as the automatic answer to an error: a wrong state makes the meter reuse counters.
 *
 * Samples that survive in the flash are queued again, and the state advances past them. To reuse a chip for another
 * meter, erase the whole region first. */
enum lacre_outbox_result lacre_outbox_provision(struct lacre_outbox *box, const struct lacre_flash *flash,
                                                const struct lacre_state *state);

/* Returns the state, for lacre_live() and for a capture's block, or NULL if the outbox is closed. */
const struct lacre_state *lacre_outbox_state(const struct lacre_outbox *box);

/* Returns a lower bound for the clock, in Unix nanoseconds: the time of the last capture or of the known block,
 * whichever is later. A clock that restarts from it is LACRE_NOT_SYNCHRONISED (F8). The bound is only as true
 * as the clock and the relay were, so let a newly received time replace it. Returns 0 if the outbox is closed. */
int64_t lacre_outbox_earliest_time(const struct lacre_outbox *box);

/* Replaces the known block. The block is stored with the next change. To limit wear, this function itself writes only
 * the meter's first block, and then once in LACRE_OUTBOX_BLOCK_SECONDS. Take uptime_seconds from the meter's own
 * timer, which the relay cannot set. A block whose header is zero is a WRONG_ARGUMENT. */
enum lacre_outbox_result lacre_outbox_set_block(struct lacre_outbox *box, const struct lacre_block *block,
                                                uint32_t uptime_seconds);

/* Takes a copy of the state that lacre_resume(), lacre_provision() or lacre_correct_time() has changed. A higher
 * counter is stored at once (F13). A corrected time alone is stored with the next change, to limit wear. A lower
 * counter, or another digest for the current counter, is a WRONG_ARGUMENT. The copy's block is ignored. */
enum lacre_outbox_result lacre_outbox_advance(struct lacre_outbox *box, const struct lacre_state *state);

/* Signs a capture, and atomically queues the sample and advances the state. A counter is spent only if its sample is
 * stored. If cause is not NULL, it receives the reason for NOT_SIGNED. The function has a struct lacre_sample on its
 * stack. */
enum lacre_outbox_result lacre_outbox_capture(struct lacre_outbox *box, const struct lacre_meter *meter,
                                              const struct lacre_capture *capture, enum lacre_result *cause);

/* Returns the number of samples in a list, or 0 if the outbox is closed. */
uint32_t lacre_outbox_count(const struct lacre_outbox *box, enum lacre_outbox_list list);

/* Finds the list's sample with the lowest counter that is at least from. To list all, start from 0 and continue from
 * entry->counter + 1. A queued or refused sample that fails its checksum is moved to CORRUPT and skipped. */
enum lacre_outbox_result lacre_outbox_next(struct lacre_outbox *box, enum lacre_outbox_list list, uint64_t from,
                                           struct lacre_outbox_entry *entry);

/* Reads size bytes at offset in one part of a sample. A range outside the part is a WRONG_ARGUMENT. */
enum lacre_outbox_result lacre_outbox_read(struct lacre_outbox *box, const struct lacre_outbox_entry *entry,
                                           enum lacre_outbox_part part, uint32_t offset, void *bytes, size_t size);

/* Frees a sample in any list. The caller or its relay must have verified the receipt (F9). */
enum lacre_outbox_result lacre_outbox_receipt(struct lacre_outbox *box, uint64_t counter, const uint8_t digest[32]);

/* Moves a queued sample to REFUSED, after a permanent refusal (F10). */
enum lacre_outbox_result lacre_outbox_refuse(struct lacre_outbox *box, uint64_t counter, const uint8_t digest[32]);

/* Queues a refused or corrupt sample again. */
enum lacre_outbox_result lacre_outbox_retry(struct lacre_outbox *box, uint64_t counter);

/* Frees a refused or corrupt sample. Call it only on an operator's command. */
enum lacre_outbox_result lacre_outbox_discard(struct lacre_outbox *box, uint64_t counter);

#endif
