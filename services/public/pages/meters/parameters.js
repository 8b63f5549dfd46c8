"use strict";
// Display names of the built-in instruments' parameters. Other parameters keep their names from the ledger.

var lacre = lacre || {};

lacre.parameterWords = lacre.words({
  en: {
    channel_spacing: "distance between the loops",
    channel_spacing_expanded_uncertainty: "uncertainty of that distance",
    effective_loop_length: "effective length of a loop",
    threshold_rise: "threshold for a vehicle's front, relative to the peak",
    threshold_fall: "threshold for a vehicle's rear, relative to the peak",
    min_signal_to_noise: "minimum signal-to-noise ratio",
    min_speed: "lowest speed that is measured",
    max_speed: "highest speed that is measured",
    channel_delay: "delay between the readings of the loops",
    channel_delay_expanded_uncertainty: "declared uncertainty of that delay",
    sample_rate_expanded_uncertainty: "uncertainty of the sample rate",
    voltage_full_scale: "highest voltage of the range",
    current_full_scale: "highest current of the range",
    power_expanded_uncertainty: "uncertainty of the power",
    current_delay: "delay of the current's signal",
    current_delay_expanded_uncertainty: "uncertainty of that delay",
    nominal_voltage: "nominal voltage",
    nominal_frequency: "nominal frequency",
    starting_current: "starting current",
    meter_constant: "meter constant",
    correction: "correction from the calibration",
    calibration_expanded_uncertainty: "uncertainty of the calibration",
    interval_length: "length of an interval",
    maximum_power: "highest plausible power",
  },
  "pt-BR": {
    channel_spacing: "distância entre os laços",
    channel_spacing_expanded_uncertainty: "incerteza dessa distância",
    effective_loop_length: "comprimento efetivo de um laço",
    threshold_rise: "limiar da frente do veículo, em relação ao pico",
    threshold_fall: "limiar da traseira do veículo, em relação ao pico",
    min_signal_to_noise: "relação sinal-ruído mínima",
    min_speed: "menor velocidade medida",
    max_speed: "maior velocidade medida",
    channel_delay: "atraso entre as leituras dos laços",
    channel_delay_expanded_uncertainty: "incerteza declarada desse atraso",
    sample_rate_expanded_uncertainty: "incerteza da taxa de amostragem",
    voltage_full_scale: "maior tensão da faixa",
    current_full_scale: "maior corrente da faixa",
    power_expanded_uncertainty: "incerteza da potência",
    current_delay: "atraso do sinal da corrente",
    current_delay_expanded_uncertainty: "incerteza desse atraso",
    nominal_voltage: "tensão nominal",
    nominal_frequency: "frequência nominal",
    starting_current: "corrente de partida",
    meter_constant: "constante do medidor",
    correction: "correção da calibração",
    calibration_expanded_uncertainty: "incerteza da calibração",
    interval_length: "duração de um intervalo",
    maximum_power: "maior potência plausível",
  },
});

/**
 * A parameter's name in the reader's language.
 * @param {string} name
 * @param {string | undefined} module the name of its module
 * @returns {string}
 */
lacre.parameter = (name, module) => lacre.parameterName(name, Boolean(lacre.builtIn(module)));

/**
 * Like lacre.parameter, for a caller that knows whether the module is built in.
 * @param {string} name
 * @param {boolean} builtIn
 * @returns {string}
 */
lacre.parameterName = (name, builtIn) => {
  const known = /** @type {const} */ (["channel_spacing", "channel_spacing_expanded_uncertainty",
    "effective_loop_length", "threshold_rise", "threshold_fall", "min_signal_to_noise", "min_speed", "max_speed",
    "channel_delay", "channel_delay_expanded_uncertainty", "sample_rate_expanded_uncertainty",
    "voltage_full_scale", "current_full_scale", "power_expanded_uncertainty", "current_delay",
    "current_delay_expanded_uncertainty", "nominal_voltage", "nominal_frequency", "starting_current",
    "meter_constant", "correction", "calibration_expanded_uncertainty", "interval_length", "maximum_power",
  ]).find((one) => one === name);
  return known && builtIn ? lacre.parameterWords(known) : name.replaceAll("_", " ");
};
