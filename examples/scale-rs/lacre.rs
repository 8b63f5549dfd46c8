//! What every module in Rust needs: the exports, and the input and output of "Modules" in docs/formats.md.
//!
//! The crate defines the numbers of PARAMETERS and VALUES in its schema, how many SAMPLES fit in all channels,
//! and `run`, which returns the values or a refusal's code.

use crate::{run, PARAMETERS, SAMPLES, VALUES};
use core::mem::{size_of, MaybeUninit};
use core::ptr::{addr_of, addr_of_mut};

pub const MALFORMED_INPUT: u32 = 1; // a module's own codes begin at 2

#[repr(C)] // usize has 32 bits in WebAssembly
pub struct Input {
    version: u32,
    header_bytes: usize,
    pub channels: usize,
    pub samples: usize, // in each channel
    pub rate_millihertz: u64,
    parameter_count: usize,
    reserved: u32,
    pub parameters: [i64; PARAMETERS],
    data: [i16; SAMPLES],
}

impl Input {
    /// Returns sample `i` of a channel. Panics if the recording has no such channel or sample.
    pub fn sample(&self, channel: usize, i: usize) -> i64 {
        assert!(channel < self.channels && i < self.samples);
        self.data[channel * self.samples + i].into()
    }

    /// Returns count `i` of a signal that takes two channels ("Wide counts" in docs/formats.md).
    #[allow(dead_code)] // a module for a 16-bit converter does not call it
    pub fn wide(&self, signal: usize, i: usize) -> i64 {
        self.sample(2 * signal, i) * 65536 + (self.sample(2 * signal + 1, i) & 0xffff)
    }

    fn well_formed(&self, length: usize) -> bool {
        let header_bytes = 32 + 8 * PARAMETERS;
        let samples = self.channels as u64 * self.samples as u64;
        (self.version, self.header_bytes, self.parameter_count, self.reserved) == (1, header_bytes, PARAMETERS, 0)
            && (1..=SAMPLES as u64).contains(&samples)
            && length == header_bytes + 2 * samples as usize
    }
}

/// Converts `x` to the nearest integer, with halves away from zero. Returns the code `refusal` if `x` is NaN, infinite
/// or not strictly between -2^63 and 2^63. `as` would turn those into numbers.
#[allow(dead_code)] // a module without floating point does not call it
pub fn round(x: f64, refusal: u32) -> Result<i64, u32> {
    const LIMIT: f64 = (1u64 << 63) as f64;
    if x > -LIMIT && x < LIMIT {
        let fraction = x - x as i64 as f64; // exact
        return Ok(x as i64 + i64::from(fraction >= 0.5) - i64::from(fraction <= -0.5));
    }
    Err(refusal.max(MALFORMED_INPUT)) // the code 0 would mean a valid result
}

#[repr(C)]
struct Output {
    code: u32,
    value_count: usize,
    values: [i64; VALUES],
}

#[repr(C)] // the profile requires the output below the input
struct Memory(Output, Input);

// SAFETY, for every use: memory starts as zeros, any bytes are a valid Memory, and an instance serves only one call.
static mut MEMORY: MaybeUninit<Memory> = MaybeUninit::uninit();

#[allow(unused_unsafe)] // Rust before 1.82 needs the block
fn memory() -> *mut Memory {
    unsafe { addr_of_mut!(MEMORY).cast() }
}

#[no_mangle]
extern "C" fn abi_version() -> u32 {
    1
}

#[no_mangle]
extern "C" fn input_ptr() -> *const Input {
    unsafe { addr_of!((*memory()).1) }
}

#[no_mangle]
extern "C" fn input_cap() -> usize {
    size_of::<Input>()
}

#[no_mangle]
extern "C" fn output_ptr() -> *const Output {
    memory().cast()
}

#[no_mangle]
extern "C" fn output_cap() -> usize {
    size_of::<Output>()
}

#[no_mangle]
extern "C" fn measure(length: usize) -> usize {
    let Memory(output, input) = unsafe { &mut *memory() };
    output.value_count = VALUES;
    match if input.well_formed(length) { run(input) } else { Err(MALFORMED_INPUT) } {
        Ok(values) => output.values = values,
        Err(code) => output.code = code,
    }
    size_of::<Output>()
}

/// A panic, such as an overflow or an index out of range, traps. The result is then EXECUTION_FAILED.
#[panic_handler]
fn panic(_: &core::panic::PanicInfo) -> ! {
    core::arch::wasm32::unreachable()
}
