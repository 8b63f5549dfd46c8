-- Periods and canaries. Store.Reassess fills the new columns and tables of an existing database.

DROP TABLE stages;

ALTER TABLE mirror ADD COLUMN reassessing BOOLEAN NOT NULL DEFAULT FALSE;
UPDATE mirror SET reassessing = blocks > 0;

CREATE TABLE reassessed (
  record {key}
);

ALTER TABLE parameters ADD COLUMN from_ns BIGINT NOT NULL DEFAULT 0;
ALTER TABLE parameters ADD COLUMN until_ns BIGINT NOT NULL DEFAULT 0;

ALTER TABLE measurement_rows ADD COLUMN period_from_ns BIGINT;
ALTER TABLE measurement_rows ADD COLUMN period_until_ns BIGINT;

CREATE TABLE period_objections (
  statement       BIGINT NOT NULL,
  meter           TEXT,
  module          TEXT,
  reason          TEXT   NOT NULL,
  effect          TEXT   NOT NULL,
  why             TEXT   NOT NULL,
  from_record     BIGINT NOT NULL,
  until_record    BIGINT NOT NULL,
  from_ns         BIGINT NOT NULL,
  until_ns        BIGINT NOT NULL,
  period_from_ns  BIGINT NOT NULL,
  period_until_ns BIGINT NOT NULL
);
CREATE INDEX period_objections_meter ON period_objections (meter);
CREATE INDEX period_objections_module ON period_objections (module);

{sqlite only} DROP VIEW measurements;
CREATE {or replace} VIEW measurements AS
SELECT m.record, p.meter, m.counter, p.site, p.lane, m.captured_at, m.captured_ns, m.recorded_at,
  CASE
    WHEN m.refusal IS NOT NULL THEN 'refused'
    WHEN m.late THEN 'late'
    -- The period is read in a subquery, so that a query about other instruments uses only the index.
    WHEN m.approval IN (SELECT approval FROM fields WHERE unit = 's since 1970') AND EXISTS (
      SELECT 1 FROM measurement_rows t, period_objections o
      WHERE t.record = m.record AND (o.meter = p.meter OR o.module = p.module)
        AND m.record >= o.from_record AND m.record < o.until_record
        AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns
        AND t.period_until_ns > o.period_from_ns AND t.period_from_ns < o.period_until_ns) AND NOT EXISTS (
      SELECT 1 FROM objections o WHERE o.meter = p.meter AND o.effect = 'canary' AND o.from_record = m.record)
    THEN 'contested'
    ELSE COALESCE((
      -- 'canary', 'contested' and 'corrected' sort in order of precedence.
      SELECT min(o.effect) FROM objections o
      WHERE (o.meter = p.meter OR o.module = p.module) AND o.effect <> 'caveat'
        AND m.record >= o.from_record AND m.record < o.until_record
        AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns), 'unchallenged')
  END AS outcome,
  (SELECT as_of FROM mirror) AS as_of,
  m.refusal, m.late, m.caveats, m.measured_text, m.considered_text, m.unit, m.considered, m.scale,
  p.module, m.approval, m.parameters, m.numbers, m.period_from_ns, m.period_until_ns
FROM measurement_rows m JOIN parameters p ON p.record = m.parameters;

{sqlite only} DROP VIEW measurement_objections;
CREATE {or replace} VIEW measurement_objections AS
SELECT m.record, p.meter, m.counter, o.statement, o.reason, o.effect, o.why
FROM measurement_rows m
JOIN parameters p ON p.record = m.parameters
JOIN objections o ON (o.meter = p.meter OR o.module = p.module)
  AND m.record >= o.from_record AND m.record < o.until_record
  AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns
UNION
SELECT m.record, p.meter, m.counter, o.statement, o.reason, o.effect, o.why
FROM measurement_rows m
JOIN parameters p ON p.record = m.parameters
JOIN period_objections o ON (o.meter = p.meter OR o.module = p.module)
  AND m.record >= o.from_record AND m.record < o.until_record
  AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns
  AND m.period_until_ns > o.period_from_ns AND m.period_from_ns < o.period_until_ns;
