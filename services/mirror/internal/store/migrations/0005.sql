-- The hold on records that an unconfirmed recovery drops: see hold.go. No row needs to be assessed again.

ALTER TABLE mirror ADD COLUMN held_from BIGINT;
ALTER TABLE mirror ADD COLUMN held_by TEXT;

CREATE TABLE held_changes (
  cursor {key},
  kind   TEXT NOT NULL
);

-- The view gains the outcome 'held'. Its columns are those of version 4.
{sqlite only} DROP VIEW measurements;
CREATE {or replace} VIEW measurements AS
SELECT record, meter, counter, site, lane, captured_at, captured_ns, recorded_at, outcome, as_of, refusal, late,
  caveats, measured_text, considered_text, unit, considered, scale, module, approval, parameters, numbers,
  period_from_ns, period_until_ns,
  CASE
    WHEN considered IS NULL AND national_table <> '' THEN 'none'  -- the tolerance could not be deducted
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
  p.module, m.approval, m.parameters, m.numbers, m.period_from_ns, m.period_until_ns, p.national_table
FROM measurement_rows m JOIN parameters p ON p.record = m.parameters) assessed;
