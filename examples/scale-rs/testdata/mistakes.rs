//! Ordinary mistakes, for mistakes.sh. The first parameter selects one. Each gives a value if the second parameter is
//! 0, and must give none if it is 1.
#![no_std]
#![allow(unknown_lints, unexpected_cfgs)] // only cargo declares the feature

mod lacre;
use lacre::{Input, MALFORMED_INPUT};

#[link_section = "lacre.module"]
#[used]
static MODULE: [u8; 14] = *b"mistakes 1.0.0";

const PARAMETERS: usize = 2;
const VALUES: usize = 1;
const SAMPLES: usize = 100;

#[inline(never)] // so that mistakes.sh can look for the name
fn run(input: &Input) -> Result<[i64; VALUES], u32> {
    let [mistake, excess] = input.parameters;
    let index = excess as usize;
    let value = match mistake {
        1 => (i32::MAX + excess as i32).into(),
        2 => (1 << 62) * (1 + excess),
        3 => (0 - index) as i64,
        4 => (-i32::MAX - excess as i32).abs().into(),
        5 => 2i64.pow(62 + excess as u32),
        6 => [i32::MAX, excess as i32].iter().sum::<i32>().into(),
        7 => (1u8 << (7 + excess)).into(),
        8 => 1 / (1 - excess),
        9 => input.parameters[1 + index],
        10 => *input.parameters.get(1 + index).unwrap(),
        11 => input.sample(0, input.samples - 1 + index),
        12 => input.sample(input.channels - 1 + index, 0),
        #[cfg(feature = "dependency")]
        13 => dependency::add(i32::MAX, excess as i32).into(),
        _ => return Err(MALFORMED_INPUT),
    };
    Ok([value])
}
