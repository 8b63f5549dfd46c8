-- Values that are too uncertain. Store.Reassess removes their considered values from an existing database.

ALTER TABLE mirror ADD COLUMN upgraded_from INTEGER NOT NULL DEFAULT 0;
UPDATE mirror SET upgraded_from = CASE WHEN reassessing THEN 1 ELSE 2 END, reassessing = TRUE WHERE blocks > 0;

ALTER TABLE reassessed ADD COLUMN voided_by BIGINT;
