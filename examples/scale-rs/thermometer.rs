//! The temperature of a thermistor, by the B-parameter equation in floating point. The only channel is the voltage
//! across the thermistor in a divider, where 32768 counts are the supply.
#![no_std]

mod lacre;
use lacre::{round, Input, MALFORMED_INPUT};

#[link_section = "lacre.module"]
#[used]
static MODULE: [u8; 17] = *b"thermometer 1.0.0";

const PARAMETERS: usize = 1;
const VALUES: usize = 1;
const SAMPLES: usize = 1000;

const SENSOR_FAULT: u32 = 2;

extern "C" {
    fn log(x: f64) -> f64; // `core` has no logarithm, but the compiler's runtime library does
}

fn run(input: &Input) -> Result<[i64; VALUES], u32> {
    let [b_kelvin] = input.parameters;
    if input.channels != 1 || !(2000..=6000).contains(&b_kelvin) {
        return Err(MALFORMED_INPUT);
    }
    let sum: i64 = (0..input.samples).map(|i| input.sample(0, i)).sum();
    let counts = sum as f64 / input.samples as f64;
    let ratio = counts / (32768.0 - counts); // to the divider's resistor, which equals the thermistor at 25 °C
    let kelvin = 1.0 / (1.0 / 298.15 + unsafe { log(ratio) } / b_kelvin as f64);
    if kelvin < 218.15 || kelvin > 398.15 {
        return Err(SENSOR_FAULT);
    }
    Ok([round((kelvin - 273.15) * 1000.0, SENSOR_FAULT)?]) // a negative ratio gives NaN
}
