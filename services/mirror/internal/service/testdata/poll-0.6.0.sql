BEGIN;
UPDATE consumers SET cursor = cursor WHERE name = 'tickets';  -- a second copy of this job waits here

CREATE TEMPORARY TABLE batch AS
SELECT cursor, kind FROM changes
WHERE cursor > (SELECT cursor FROM consumers WHERE name = 'tickets')
ORDER BY cursor LIMIT 10000;

-- Issue a ticket for each new violation.
INSERT INTO tickets (record, meter, counter, module, captured_ns, site, kmh)
SELECT m.record, m.meter, m.counter, m.module, m.captured_ns, m.site, m.considered_text
FROM speed_measurements m JOIN limits l ON l.site = m.site
WHERE m.record BETWEEN (SELECT min(cursor) FROM batch) AND (SELECT max(cursor) FROM batch)
  AND m.outcome = 'unchallenged' AND m.considered_milli > l.kmh * 1000;

-- After a statement, withdraw the tickets in the range of an objection.
UPDATE tickets SET withdrawn_by = o.statement, reason = o.reason
FROM objections o
WHERE EXISTS (SELECT 1 FROM batch WHERE kind = 'statement')
  AND withdrawn_by IS NULL AND o.effect <> 'caveat'
  AND (o.meter = tickets.meter OR o.module = tickets.module)
  AND record >= o.from_record AND record < o.until_record
  AND captured_ns >= o.from_ns AND captured_ns < o.until_ns;

-- Withdraw the tickets whose considered value an upgrade of the mirror has removed.
UPDATE tickets SET withdrawn_by = r.voided_by, reason = 'tooUncertain'
FROM reassessed r
WHERE r.record = tickets.record AND r.voided_by IS NOT NULL AND withdrawn_by IS NULL;

-- Only `lacre notice` can recalculate a corrected value. List those measurements: the new ones, then the older ones.
CREATE TABLE IF NOT EXISTS corrected (record BIGINT PRIMARY KEY, meter TEXT, counter BIGINT);
INSERT INTO corrected
SELECT record, meter, counter FROM speed_measurements
WHERE record BETWEEN (SELECT min(cursor) FROM batch) AND (SELECT max(cursor) FROM batch) AND outcome = 'corrected'
ON CONFLICT DO NOTHING;
INSERT INTO corrected
SELECT m.record, m.meter, m.counter
FROM objections o CROSS JOIN speed_measurements m
WHERE EXISTS (SELECT 1 FROM batch WHERE kind = 'statement') AND o.effect = 'corrected'
  AND m.meter = o.meter AND m.captured_ns >= o.from_ns AND m.captured_ns < o.until_ns AND m.outcome = 'corrected'
ON CONFLICT DO NOTHING;

-- A corrected site may have another limit. Find the sites that have changed since the last run.
CREATE TABLE IF NOT EXISTS judged_sites (parameters BIGINT PRIMARY KEY, site TEXT);
CREATE TEMPORARY TABLE moved AS
SELECT p.record AS parameters, p.meter, p.site, p.from_ns, p.until_ns, max(o.statement) AS statement
FROM objections o
JOIN parameters p ON p.meter = o.meter AND p.from_ns < o.until_ns AND p.until_ns > o.from_ns
LEFT JOIN judged_sites j ON j.parameters = p.record
WHERE o.reason = 'parametersCorrected' AND p.site <> COALESCE(j.site, p.registered_site)
GROUP BY p.record, p.meter, p.site, p.from_ns, p.until_ns;

-- Withdraw their tickets that are within the new limit, move the others, and issue those that are missing.
UPDATE tickets SET withdrawn_by = p.statement, reason = 'siteCorrected'
FROM moved p
WHERE withdrawn_by IS NULL AND p.meter = tickets.meter AND captured_ns >= p.from_ns AND captured_ns < p.until_ns
  AND NOT EXISTS (SELECT 1 FROM limits l WHERE l.site = p.site AND l.kmh < CAST(tickets.kmh AS NUMERIC));
UPDATE tickets SET site = p.site
FROM moved p
WHERE withdrawn_by IS NULL AND p.meter = tickets.meter AND captured_ns >= p.from_ns AND captured_ns < p.until_ns;
INSERT INTO tickets (record, meter, counter, module, captured_ns, site, kmh)
SELECT m.record, m.meter, m.counter, m.module, m.captured_ns, m.site, m.considered_text
FROM moved p CROSS JOIN speed_measurements m JOIN limits l ON l.site = m.site
WHERE m.meter = p.meter AND m.captured_ns >= p.from_ns AND m.captured_ns < p.until_ns
  AND m.record + 0 <= COALESCE((SELECT max(cursor) FROM batch), (SELECT cursor FROM consumers WHERE name = 'tickets'))
  AND m.outcome = 'unchallenged' AND m.considered_milli > l.kmh * 1000
ON CONFLICT DO NOTHING;
INSERT INTO judged_sites SELECT parameters, site FROM moved WHERE TRUE
ON CONFLICT (parameters) DO UPDATE SET site = excluded.site;

UPDATE consumers SET cursor = COALESCE((SELECT max(cursor) FROM batch), cursor) WHERE name = 'tickets';
DROP TABLE batch;
DROP TABLE moved;
COMMIT;
