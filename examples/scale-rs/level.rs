//! The unweighted level of a sound, computed with the crate libm. The only channel is the sound pressure.
//! Cargo.toml is its manifest.
#![no_std]

mod lacre;
use lacre::{round, Input, MALFORMED_INPUT};

#[link_section = "lacre.module"]
#[used]
static MODULE: [u8; 11] = *b"level 1.0.0";

const PARAMETERS: usize = 1;
const VALUES: usize = 1;
const SAMPLES: usize = 8000;

const SILENCE: u32 = 2;

fn run(input: &Input) -> Result<[i64; VALUES], u32> {
    let [full_scale] = input.parameters; // the level at a root mean square of 32768 counts, in thousandths of a dB
    if input.channels != 1 || !(0..=200_000).contains(&full_scale) {
        return Err(MALFORMED_INPUT);
    }
    let squares: i64 = (0..input.samples).map(|i| input.sample(0, i).pow(2)).sum();
    let root_mean_square = libm::sqrt(squares as f64 / input.samples as f64);
    let decibels = 20.0 * libm::log10(root_mean_square / 32768.0);
    Ok([full_scale + round(decibels * 1000.0, SILENCE)?]) // the logarithm of zero is infinite
}
