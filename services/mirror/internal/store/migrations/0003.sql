-- Values that are too uncertain. Store.Reassess removes their considered values from an existing database.

ALTER TABLE mirror ADD COLUMN upgraded_from INTEGER NOT NULL DEFAULT 0;
UPDATE mirror SET upgraded_from = CASE WHEN reassessing THEN 1 ELSE 2 END, reassessing = TRUE WHERE blocks > 0;

ALTER TABLE reassessed ADD COLUMN voided_by BIGINT;

-- A meter's site, if a correction has declared its newest parameters wrong.
UPDATE meters SET (site, lane) = (SELECT site, lane FROM parameters p WHERE p.meter = meters.meter
  ORDER BY until_ns DESC, record DESC LIMIT 1)
WHERE meter IN (SELECT meter FROM parameters WHERE until_ns <> 0);
