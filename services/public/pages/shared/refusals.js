"use strict";
// Texts for the built-in modules' refusal codes. Any other code is shown by its name.

var lacre = lacre || {};

lacre.refusalWords = lacre.words({
  en: {
    MALFORMED_INPUT: "the recording does not match the meter's registration",
    SATURATION: "the signal was too strong for the meter",
    CLIPPING: "the signal's peak is clipped",
    MISSING_EDGE: "the vehicle was not recorded from end to end",
    TWO_VEHICLES: "more than one vehicle at once",
    LANE_CHANGE: "the vehicle did not pass straight over the sensors",
    REVERSAL: "the vehicle reversed",
    LOW_SNR: "the signal was too weak",
    DEAD_CHANNEL: "one sensor detected nothing",
    OUT_OF_RANGE: "the value is outside the meter's approved range",
    SPEEDS_DISAGREE: "front, rear and shape of the vehicle gave different speeds",
    NO_VEHICLE: "no vehicle in the recording",
    LOW_RESOLUTION: "the recording's resolution is too low",
    NO_VOLTAGE: "no voltage for a while",
    FREQUENCY_RANGE: "the mains frequency is out of range",
    SAMPLES_MISSING: "parts of the recording are missing",
    MALFORMED_RECORD: "the charging station's record cannot be read",
    BAD_SIGNATURE: "the charging station did not sign this record",
    METER_ERROR: "the charging station's own meter reported an error",
    REGISTER_BACKWARDS: "the register showed less at the end than at the beginning",
    INCOMPLETE: "the start or the end of the session is missing",
    WRONG_ORDER: "the start and end records are in the wrong order",
    MISSING_PAGE: "a record of this charging session is missing",
    TOO_MANY_PAGES: "the session has too many records to be checked at once",
    TWO_SESSIONS: "the records belong to more than one charging session",
    NO_SESSION: "a routine meter reading, outside any charging session",
    UNKNOWN_REGISTER: "the records do not identify one energy register",
    IMPLAUSIBLE_ENERGY: "the energy is too large for one charging session",
    CHANNEL_COUNT: "the recording is not a table of counts",
    INTERVAL_COUNT: "the recording has no interval, or more than 24",
    UNKNOWN_STATUS: "the meter reported an unknown status",
    CLOCK_INVALID: "the meter did not know the time",
    NOT_ALIGNED: "the intervals do not start at the prescribed times",
    CHIP_FAULT: "the metering chip reported a fault",
    REGISTER_RANGE: "the meter's reading is impossibly large",
    POWER_RANGE: "an interval has more energy than the meter can carry",
    EXECUTION_FAILED: "the software did not finish the calculation",
    INVALID_RESULT: "the software's result is impossible",
  },
  "pt-BR": {
    MALFORMED_INPUT: "a gravação não corresponde ao cadastro do medidor",
    SATURATION: "o sinal estava forte demais",
    CLIPPING: "o pico do sinal está cortado",
    MISSING_EDGE: "o veículo não foi gravado de ponta a ponta",
    TWO_VEHICLES: "mais de um veículo ao mesmo tempo",
    LANE_CHANGE: "o veículo não passou reto sobre os sensores",
    REVERSAL: "o veículo deu marcha à ré",
    LOW_SNR: "o sinal foi fraco demais",
    DEAD_CHANNEL: "um dos sensores não detectou nada",
    OUT_OF_RANGE: "o valor está fora da faixa de medição aprovada",
    SPEEDS_DISAGREE: "frente, traseira e forma do veículo deram velocidades diferentes",
    NO_VEHICLE: "nenhum veículo na gravação",
    LOW_RESOLUTION: "a resolução da gravação é insuficiente",
    NO_VOLTAGE: "sem tensão por algum tempo",
    FREQUENCY_RANGE: "a frequência da rede está fora da faixa",
    SAMPLES_MISSING: "partes da gravação se perderam",
    MALFORMED_RECORD: "não é possível ler o registro da estação de recarga",
    BAD_SIGNATURE: "a estação de recarga não assinou este registro",
    METER_ERROR: "o próprio medidor da estação de recarga acusou um erro",
    REGISTER_BACKWARDS: "o registrador mostrava menos no fim do que no início",
    INCOMPLETE: "falta o início ou o fim da recarga",
    WRONG_ORDER: "os registros do início e do fim não estão na ordem certa",
    MISSING_PAGE: "falta um registro desta recarga",
    TOO_MANY_PAGES: "a recarga tem registros demais para serem conferidos de uma vez",
    TWO_SESSIONS: "os registros pertencem a mais de uma recarga",
    NO_SESSION: "leitura de rotina do medidor, fora de qualquer recarga",
    UNKNOWN_REGISTER: "os registros não identificam um único registrador de energia",
    IMPLAUSIBLE_ENERGY: "a energia é grande demais para uma única recarga",
    CHANNEL_COUNT: "a gravação não é uma tabela de pulsos",
    INTERVAL_COUNT: "a gravação não tem nenhum intervalo ou tem mais de 24",
    UNKNOWN_STATUS: "o medidor informou um estado desconhecido",
    CLOCK_INVALID: "o medidor estava sem data e hora válidas",
    NOT_ALIGNED: "os intervalos não começam nos horários previstos",
    CHIP_FAULT: "o circuito de medição acusou uma falha",
    REGISTER_RANGE: "a leitura do medidor é alta demais para ser real",
    POWER_RANGE: "um intervalo tem mais energia do que o medidor suporta",
    EXECUTION_FAILED: "o software não concluiu o cálculo",
    INVALID_RESULT: "o resultado do software é impossível",
  },
});

/**
 * @param {string} name of the refusal, as the approval has it
 * @param {string | undefined} instrument the built-in instrument, if the module belongs to one
 * @returns {Child}
 */
lacre.refusalText = (name, instrument) => {
  if (!instrument && name !== "EXECUTION_FAILED" && name !== "INVALID_RESULT") {
    return lacre.said(name);
  }
  try {
    return lacre.refusalWords(/** @type {any} */ (name));
  } catch {
    return lacre.said(name);
  }
};
