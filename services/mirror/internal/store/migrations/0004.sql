-- Invalid results, uncertainties in another scale or unit, and equivocations. Store.Reassess withdraws such values from
-- an existing database.

UPDATE mirror SET upgraded_from = CASE WHEN reassessing THEN upgraded_from ELSE 3 END, reassessing = TRUE
WHERE blocks > 0;
