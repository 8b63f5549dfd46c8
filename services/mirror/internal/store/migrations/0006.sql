-- The views give a considered value only if it may be used, and a sample with error flags has none. Store.Reassess
-- lists such samples of an existing database, and Store.upgradeViews adds the column "use" to the instruments' views.

ALTER TABLE mirror ADD COLUMN confirmed_ns BIGINT NOT NULL DEFAULT 0;

-- A table that only states its error may give no considered value, and the measured value may then be used.
-- Store.Reassess sets this column in the existing rows.
ALTER TABLE measurement_rows ADD COLUMN nothing_to_deduct BOOLEAN NOT NULL DEFAULT FALSE;

UPDATE mirror SET upgraded_from = CASE WHEN reassessing THEN upgraded_from ELSE schema_version END, reassessing = TRUE
WHERE EXISTS (SELECT 1 FROM measurement_rows WHERE caveats LIKE '%statusFlags%'
  OR considered IS NULL AND refusal IS NULL AND NOT late
    AND parameters IN (SELECT record FROM parameters WHERE national_table <> ''));

-- The index that covers the use gains the columns that it now depends on.
{sqlite only} DROP INDEX measurement_rows_captured;
{sqlite only} CREATE INDEX measurement_rows_captured ON measurement_rows
{sqlite only}   (parameters, captured_at{covered}, caveats, nothing_to_deduct);

CREATE VIEW freshness AS
SELECT {now} - (CASE WHEN confirmed_ns > as_of_ns THEN confirmed_ns ELSE as_of_ns END) / 1000000000 AS age_seconds
FROM mirror;

-- The view gains the column "not_to_be_used". Its other columns are those of version 5.
{sqlite only} DROP VIEW measurements;
CREATE {or replace} VIEW measurements AS
SELECT record, meter, counter, site, lane, captured_at, captured_ns, recorded_at, outcome, as_of, refusal, late,
  caveats, measured_text, CASE WHEN use = 'certified' THEN considered_text END AS considered_text, unit,
  CASE WHEN use = 'certified' THEN considered END AS considered, scale, module, approval, parameters, numbers,
  period_from_ns, period_until_ns, use, CASE WHEN use = 'none' THEN considered_text END AS not_to_be_used
FROM (
SELECT assessed.*,
  CASE
    WHEN considered IS NULL AND needs_deduction THEN 'none'  -- the tolerance could not be deducted
    WHEN caveats LIKE '%statusFlags%' THEN 'none'
    WHEN outcome = 'unchallenged' THEN 'certified'
    ELSE 'none'
  END AS use
FROM (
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
        AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns),
      CASE WHEN m.record >= (SELECT held_from FROM mirror) THEN 'held' ELSE 'unchallenged' END)
  END AS outcome,
  (SELECT as_of FROM mirror) AS as_of,
  m.refusal, m.late, m.caveats, m.measured_text, m.considered_text, m.unit, m.considered, m.scale,
  p.module, m.approval, m.parameters, m.numbers, m.period_from_ns, m.period_until_ns,
  p.national_table <> '' AND NOT m.nothing_to_deduct AS needs_deduction
FROM measurement_rows m JOIN parameters p ON p.record = m.parameters) assessed) decided;

-- The view gains the columns "outcome" and "use". A query that does not name them does not pay for them.
{sqlite only} DROP VIEW measurement_values;
CREATE {or replace} VIEW measurement_values AS
SELECT m.record, f.name, {number} AS number, f.scale, f.unit,
  (SELECT a.outcome FROM measurements a WHERE a.record = m.record) AS outcome,
  (SELECT a.use FROM measurements a WHERE a.record = m.record) AS use
FROM measurement_rows m JOIN fields f ON f.approval = m.approval
WHERE m.refusal IS NULL;
