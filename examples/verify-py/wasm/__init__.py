"""An interpreter for modules of the profile lacre/1 (docs/formats.md, "Modules"; WebAssembly Core Specification 1.0).

module.Module checks a module's original bytes, and machine.call runs it and counts the fuel.
"""
