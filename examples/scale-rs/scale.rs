//! The mass of a vehicle on a scale with 24-bit converters. Each pair of channels is a load cell. The recording begins
//! with the empty scale and ends with the vehicle at rest. README.md shows how to build and run it.
#![no_std]

mod lacre;
use lacre::{Input, MALFORMED_INPUT};

#[link_section = "lacre.module"]
#[used]
static MODULE: [u8; 11] = *b"scale 2.0.0";

const PARAMETERS: usize = 2;
const VALUES: usize = 2;
const SAMPLES: usize = 131072;

const MOVING: u32 = 2;
const OVERLOAD: u32 = 3;

const FULL_SCALE: i64 = (1 << 23) - 1; // counts
const AT_REST: i64 = 50 << 8; // the largest spread of a cell's counts

fn run(input: &Input) -> Result<[i64; VALUES], u32> {
    // The calibration of all cells together, and the expanded uncertainty (k = 2) in grams.
    let [micrograms_per_count, uncertainty] = input.parameters;
    let n = input.samples;
    let part = n / 4; // the first quarter records the empty scale, and the last quarter the vehicle at rest
    let in_range = (1..=100_000_000).contains(&micrograms_per_count) && (0..=1_000_000).contains(&uncertainty);
    if !in_range || part < 1 || input.channels % 2 != 0 {
        return Err(MALFORMED_INPUT);
    }
    let mut sum = 0; // counts that the load adds, summed over all cells and a quarter of the samples
    for cell in 0..input.channels / 2 {
        let (mut lowest, mut highest) = (i64::MAX, i64::MIN);
        for i in 0..part {
            let (empty, loaded) = (input.wide(cell, i), input.wide(cell, n - 1 - i));
            if empty.abs().max(loaded.abs()) >= FULL_SCALE {
                return Err(OVERLOAD);
            }
            lowest = lowest.min(loaded);
            highest = highest.max(loaded);
            sum += loaded - empty;
        }
        if highest - lowest > AT_REST {
            return Err(MOVING);
        }
    }
    let part = part as i64;
    let micrograms = sum / part * micrograms_per_count + sum % part * micrograms_per_count / part; // avoids overflow
    Ok([micrograms / 1_000_000, uncertainty + 1]) // add 1 g for rounding
}
