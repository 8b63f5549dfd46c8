"use strict";
// Why a module stated no value, in words. A module that only the ledger knows has names of its own, which are shown.

var lacre = lacre || {};

lacre.refusalWords = lacre.words({
  en: {
    MALFORMED_INPUT: "the recording is not what the meter's registration says",
    SATURATION: "the signal was too strong for the meter",
    CLIPPING: "the signal's top is cut off",
    MISSING_EDGE: "the vehicle was not recorded from end to end",
    TWO_VEHICLES: "more than one vehicle at once",
    LANE_CHANGE: "the vehicle did not pass straight over the sensors",
    REVERSAL: "the vehicle turned back",
    LOW_SNR: "the signal was too weak",
    DEAD_CHANNEL: "one sensor saw nothing",
    OUT_OF_RANGE: "outside of what this meter may measure",
    SPEEDS_DISAGREE: "front, rear and shape of the vehicle gave different speeds",
    NO_VEHICLE: "no vehicle in the recording",
    LOW_RESOLUTION: "the recording is too coarse",
    NO_VOLTAGE: "no voltage for a while",
    FREQUENCY_RANGE: "the mains frequency cannot be right",
    SAMPLES_MISSING: "parts of the recording are lost",
    MALFORMED_RECORD: "the charging station's record cannot be read",
    BAD_SIGNATURE: "the charging station did not sign this record",
    METER_ERROR: "the charging station's own meter reported an error",
    REGISTER_BACKWARDS: "the register showed less at the end than at the beginning",
    INCOMPLETE: "the begin or the end of the charging is missing",
    WRONG_ORDER: "the records of begin and end are not in their order",
    EXECUTION_FAILED: "the software came to no end",
  },
  "pt-BR": {
    MALFORMED_INPUT: "a gravação não corresponde ao cadastro do medidor",
    SATURATION: "o sinal estava forte demais",
    CLIPPING: "o topo do sinal está cortado",
    MISSING_EDGE: "o veículo não foi gravado de ponta a ponta",
    TWO_VEHICLES: "mais de um veículo ao mesmo tempo",
    LANE_CHANGE: "o veículo não passou reto sobre os sensores",
    REVERSAL: "o veículo voltou",
    LOW_SNR: "o sinal foi fraco demais",
    DEAD_CHANNEL: "um dos sensores não viu nada",
    OUT_OF_RANGE: "fora do que este medidor pode medir",
    SPEEDS_DISAGREE: "frente, traseira e forma do veículo deram velocidades diferentes",
    NO_VEHICLE: "nenhum veículo na gravação",
    LOW_RESOLUTION: "a gravação é grosseira demais",
    NO_VOLTAGE: "sem tensão por algum tempo",
    FREQUENCY_RANGE: "a frequência da rede não pode estar certa",
    SAMPLES_MISSING: "partes da gravação se perderam",
    MALFORMED_RECORD: "não é possível ler o registro da estação de recarga",
    BAD_SIGNATURE: "a estação de recarga não assinou este registro",
    METER_ERROR: "o próprio medidor da estação de recarga acusou um erro",
    REGISTER_BACKWARDS: "o registrador mostrava menos no fim do que no início",
    INCOMPLETE: "falta o início ou o fim da recarga",
    WRONG_ORDER: "os registros do início e do fim não estão na ordem certa",
    EXECUTION_FAILED: "o software não chegou ao fim",
  },
});

/**
 * @param {string} name of the refusal, as the approval has it
 * @returns {Child}
 */
lacre.refusalText = (name) => {
  try {
    return lacre.refusalWords(/** @type {any} */ (name));
  } catch {
    return lacre.said(name);
  }
};
