#include "storage.h"

#include <string.h>

#include "board.h"
#include "lacre_line.h"

/* A technician writes an order to flash through the debug port, which is under the seal. Here unit.py does that. */
struct order {
    uint64_t next_counter;
    uint8_t previous[32];
    uint32_t kind;
    uint32_t checksum;
};
enum { ORDER_NONE, ORDER_PROVISION, ORDER_RETRY, ORDER_DISCARD };

/* firmware.ld places both. */
extern struct order order_page;
extern uint8_t outbox_region[];

/* The nRF51's flash has no ECC. On a chip with ECC, this memcpy needs a fault handler: see struct lacre_flash. */
static bool read_region(void *region, uint32_t address, void *bytes, size_t size)
{
    memcpy(bytes, (const uint8_t *)region + address, size);
    return true;
}

static bool program_region(void *region, uint32_t address, const void *bytes, size_t size)
{
    return flash_program((uintptr_t)region + address, bytes, size);
}

static bool erase_region(void *region, uint32_t address)
{
    return flash_erase((uintptr_t)region + address);
}

static const struct lacre_flash flash = {
    .sector_size = FLASH_PAGE_SIZE,
    .journal_sectors = 32,
    .slot_sectors = MAX_RAW_SIZE / FLASH_PAGE_SIZE + 1,
    .slots = STORAGE_SLOTS,
    .read = read_region,
    .program = program_region,
    .erase = erase_region,
    .chip = outbox_region,
};

void storage_require(enum lacre_outbox_result result)
{
    if (result == LACRE_OUTBOX_OK)
        return;
    if (result == LACRE_OUTBOX_BLANK)
        halt("the outbox is blank: provision the unit");
    if (result == LACRE_OUTBOX_DAMAGED)
        halt("the outbox is damaged: provision the unit");
    report_number("alarm: lacre_outbox_result #", result);
    halt("the outbox has failed: reset the unit, and replace it if this recurs");
}

bool storage_oldest(struct lacre_outbox *box, enum lacre_outbox_list list, struct lacre_outbox_entry *entry)
{
    enum lacre_outbox_result result = lacre_outbox_next(box, list, 0, entry);
    if (result == LACRE_OUTBOX_NOT_FOUND)
        return false;
    storage_require(result);
    return true;
}

/* Erases the order before returning it. An order that stayed in flash would provision a lost outbox with a counter
 * that has been used. After a power cut at this point, the technician repeats the order. */
static struct order take_order(void)
{
    struct order order = order_page;
    if (lacre_line_checksum(0, (const char *)&order, offsetof(struct order, checksum)) != order.checksum)
        return (struct order){.kind = ORDER_NONE};
    if (!flash_erase((uintptr_t)&order_page))
        halt("the technician's order cannot be erased: replace the unit");
    return order;
}

/* An intact outbox may be an old copy, so an order can move it forwards. */
static void advance(struct lacre_outbox *box, const struct order *order)
{
    storage_require(lacre_outbox_open(box, &flash));
    struct lacre_state state = *lacre_outbox_state(box);
    if (lacre_provision(&state, order->next_counter, order->previous))
        storage_require(lacre_outbox_advance(box, &state));
    else
        report_number("ignored the provisioned position: the outbox is already at counter #", state.next_counter);
}

static void provision(struct lacre_outbox *box, const struct order *order)
{
    struct lacre_state state = {0};
    if (!lacre_provision(&state, order->next_counter, order->previous))
        halt("the provisioned position is invalid: take it from \"relay --position\"");
    enum lacre_outbox_result result = lacre_outbox_provision(box, &flash, &state);
    if (result == LACRE_OUTBOX_PROVISIONED)
        advance(box, order);
    else
        storage_require(result);
}

/* Retries or discards every sample of a list. */
static void clear_list(struct lacre_outbox *box, enum lacre_outbox_list list, uint32_t kind)
{
    struct lacre_outbox_entry entry;
    while (storage_oldest(box, list, &entry)) {
        if (kind == ORDER_RETRY) {
            storage_require(lacre_outbox_retry(box, entry.counter));
            report_number("sample # is queued again", entry.counter);
        } else {
            storage_require(lacre_outbox_discard(box, entry.counter));
            report_number("sample # is discarded", entry.counter);
        }
    }
}

void storage_open(struct lacre_outbox *box)
{
    struct order order = take_order();
    if (order.kind == ORDER_PROVISION)
        provision(box, &order);
    else
        storage_require(lacre_outbox_open(box, &flash));

    if (order.kind == ORDER_RETRY || order.kind == ORDER_DISCARD) {
        clear_list(box, LACRE_OUTBOX_REFUSED, order.kind);
        clear_list(box, LACRE_OUTBOX_CORRUPT, order.kind);
    }
}
