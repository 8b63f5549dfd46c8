CREATE TABLE public.approvals (
    record bigint NOT NULL,
    module text NOT NULL,
    instrument text NOT NULL,
    version text NOT NULL
);
CREATE TABLE public.changes (
    cursor bigint NOT NULL,
    kind text NOT NULL
);
CREATE TABLE public.consumers (
    name text NOT NULL,
    cursor bigint DEFAULT 0 NOT NULL
);
CREATE TABLE public.corrected (
    record bigint NOT NULL,
    meter text,
    counter bigint
);
CREATE TABLE public.evidence (
    record bigint NOT NULL,
    place integer NOT NULL,
    digest text NOT NULL,
    size bigint NOT NULL,
    media_type text NOT NULL
);
CREATE TABLE public.fields (
    approval bigint NOT NULL,
    place integer NOT NULL,
    name text NOT NULL,
    unit text NOT NULL,
    scale integer NOT NULL
);
CREATE TABLE public.measurement_rows (
    record bigint NOT NULL,
    parameters bigint NOT NULL,
    approval bigint NOT NULL,
    counter bigint NOT NULL,
    captured_at timestamp with time zone NOT NULL,
    captured_ns bigint NOT NULL,
    recorded_at timestamp with time zone NOT NULL,
    late boolean NOT NULL,
    refusal text,
    caveats text,
    numbers bigint[] NOT NULL,
    unit text,
    scale integer,
    considered bigint,
    considered_text text,
    measured_text text,
    period_from_ns bigint,
    period_until_ns bigint
);
CREATE TABLE public.mirror (
    schema_version integer NOT NULL,
    network_id text NOT NULL,
    origin text NOT NULL,
    development boolean NOT NULL,
    blocks bigint NOT NULL,
    ledger_blocks bigint NOT NULL,
    root text NOT NULL,
    as_of timestamp with time zone,
    as_of_ns bigint NOT NULL,
    from_ns bigint NOT NULL,
    complete_from timestamp with time zone NOT NULL,
    complete_ns bigint NOT NULL,
    dropped_through bigint NOT NULL,
    codes_from bigint,
    reassessing boolean DEFAULT false NOT NULL,
    upgraded_from integer DEFAULT 0 NOT NULL
);
CREATE TABLE public.objections (
    statement bigint NOT NULL,
    meter text,
    module text,
    reason text NOT NULL,
    effect text NOT NULL,
    why text NOT NULL,
    from_record bigint NOT NULL,
    until_record bigint NOT NULL,
    from_ns bigint NOT NULL,
    until_ns bigint NOT NULL
);
CREATE TABLE public.parameters (
    record bigint NOT NULL,
    meter text NOT NULL,
    version bigint NOT NULL,
    module text NOT NULL,
    site text NOT NULL,
    lane bigint NOT NULL,
    latitude_e7 bigint NOT NULL,
    longitude_e7 bigint NOT NULL,
    registered_site text NOT NULL,
    national_table text NOT NULL,
    from_ns bigint DEFAULT 0 NOT NULL,
    until_ns bigint DEFAULT 0 NOT NULL
);
CREATE TABLE public.period_objections (
    statement bigint NOT NULL,
    meter text,
    module text,
    reason text NOT NULL,
    effect text NOT NULL,
    why text NOT NULL,
    from_record bigint NOT NULL,
    until_record bigint NOT NULL,
    from_ns bigint NOT NULL,
    until_ns bigint NOT NULL,
    period_from_ns bigint NOT NULL,
    period_until_ns bigint NOT NULL
);
CREATE VIEW public.measurements AS
 SELECT m.record,
    p.meter,
    m.counter,
    p.site,
    p.lane,
    m.captured_at,
    m.captured_ns,
    m.recorded_at,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN 'refused'::text
            WHEN m.late THEN 'late'::text
            WHEN ((m.approval IN ( SELECT fields.approval
               FROM public.fields
              WHERE (fields.unit = 's since 1970'::text))) AND (EXISTS ( SELECT 1
               FROM public.measurement_rows t,
                public.period_objections o
              WHERE ((t.record = m.record) AND ((o.meter = p.meter) OR (o.module = p.module)) AND (m.record >= o.from_record) AND (m.record < o.until_record) AND (m.captured_ns >= o.from_ns) AND (m.captured_ns < o.until_ns) AND (t.period_until_ns > o.period_from_ns) AND (t.period_from_ns < o.period_until_ns)))) AND (NOT (EXISTS ( SELECT 1
               FROM public.objections o
              WHERE ((o.meter = p.meter) AND (o.effect = 'canary'::text) AND (o.from_record = m.record)))))) THEN 'contested'::text
            ELSE COALESCE(( SELECT min(o.effect) AS min
               FROM public.objections o
              WHERE (((o.meter = p.meter) OR (o.module = p.module)) AND (o.effect <> 'caveat'::text) AND (m.record >= o.from_record) AND (m.record < o.until_record) AND (m.captured_ns >= o.from_ns) AND (m.captured_ns < o.until_ns))), 'unchallenged'::text)
        END AS outcome,
    ( SELECT mirror.as_of
           FROM public.mirror) AS as_of,
    m.refusal,
    m.late,
    m.caveats,
    m.measured_text,
    m.considered_text,
    m.unit,
    m.considered,
    m.scale,
    p.module,
    m.approval,
    m.parameters,
    m.numbers,
    m.period_from_ns,
    m.period_until_ns
   FROM (public.measurement_rows m
     JOIN public.parameters p ON ((p.record = m.parameters)));
CREATE VIEW public.intervals_measurements AS
 SELECT m.record,
    m.meter,
    m.counter,
    m.site,
    m.lane,
    m.captured_at,
    m.captured_ns,
    m.recorded_at,
    m.outcome,
    m.as_of,
    m.refusal,
    m.caveats,
    m.measured_text,
    m.considered_text,
    m.unit,
    m.module,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN ((m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 42) AND (g.place = 1)))) AND (m.scale = 0)) THEN m.considered
            ELSE NULL::bigint
        END AS considered,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 42) AND (g.place = 1)))) THEN m.numbers[1]
            ELSE NULL::bigint
        END AS energy,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 42) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS starts_at,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 42) AND (g.place = 3)))) THEN m.numbers[3]
            ELSE NULL::bigint
        END AS ends_at
   FROM public.measurements m
  WHERE (m.approval IN ( SELECT approvals.record
           FROM public.approvals
          WHERE (approvals.instrument = 'intervals'::text)));
CREATE TABLE public.judged_sites (
    parameters bigint NOT NULL,
    site text
);
CREATE TABLE public.limits (
    site text NOT NULL,
    kmh integer NOT NULL
);
CREATE VIEW public.measurement_objections AS
 SELECT m.record,
    p.meter,
    m.counter,
    o.statement,
    o.reason,
    o.effect,
    o.why
   FROM ((public.measurement_rows m
     JOIN public.parameters p ON ((p.record = m.parameters)))
     JOIN public.objections o ON ((((o.meter = p.meter) OR (o.module = p.module)) AND (m.record >= o.from_record) AND (m.record < o.until_record) AND (m.captured_ns >= o.from_ns) AND (m.captured_ns < o.until_ns))))
UNION
 SELECT m.record,
    p.meter,
    m.counter,
    o.statement,
    o.reason,
    o.effect,
    o.why
   FROM ((public.measurement_rows m
     JOIN public.parameters p ON ((p.record = m.parameters)))
     JOIN public.period_objections o ON ((((o.meter = p.meter) OR (o.module = p.module)) AND (m.record >= o.from_record) AND (m.record < o.until_record) AND (m.captured_ns >= o.from_ns) AND (m.captured_ns < o.until_ns) AND (m.period_until_ns > o.period_from_ns) AND (m.period_from_ns < o.period_until_ns))));
CREATE VIEW public.measurement_values AS
 SELECT m.record,
    f.name,
    m.numbers[f.place] AS number,
    f.scale,
    f.unit
   FROM (public.measurement_rows m
     JOIN public.fields f ON ((f.approval = m.approval)))
  WHERE (m.refusal IS NULL);
CREATE TABLE public.meters (
    meter text NOT NULL,
    model text NOT NULL,
    type_approval text NOT NULL,
    site text NOT NULL,
    lane bigint NOT NULL,
    barred boolean NOT NULL,
    verified_until timestamp with time zone,
    filtered boolean DEFAULT false NOT NULL
);
CREATE TABLE public.notice_codes (
    record bigint NOT NULL,
    code text NOT NULL
);
CREATE TABLE public.reassessed (
    record bigint NOT NULL,
    voided_by bigint
);
CREATE TABLE public.security_events (
    record bigint NOT NULL,
    recorded_at timestamp with time zone NOT NULL,
    kind text NOT NULL,
    reporter text NOT NULL,
    subject text NOT NULL,
    counter bigint,
    detail text NOT NULL
);
CREATE VIEW public.speed_measurements AS
 SELECT m.record,
    m.meter,
    m.counter,
    m.site,
    m.lane,
    m.captured_at,
    m.captured_ns,
    m.recorded_at,
    m.outcome,
    m.as_of,
    m.refusal,
    m.caveats,
    m.measured_text,
    m.considered_text,
    m.unit,
    m.module,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN ((m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 11) AND (g.place = 1)))) AND (m.scale = '-3'::integer)) THEN m.considered
            ELSE NULL::bigint
        END AS considered_milli,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 11) AND (g.place = 1)))) THEN m.numbers[1]
            ELSE NULL::bigint
        END AS speed_milli,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 11) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS length,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 11) AND (g.place = 3)))) THEN m.numbers[3]
            ELSE NULL::bigint
        END AS direction,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 55) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS speed_expanded_uncertainty_milli,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 78) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS speed_expanded_uncertainty_deci,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 94) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS speed_expanded_uncertainty_deci_2,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 101) AND (g.place = 2)))) THEN m.numbers[2]
            ELSE NULL::bigint
        END AS begun_at,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 101) AND (g.place = 3)))) THEN m.numbers[3]
            ELSE NULL::bigint
        END AS ended_at
   FROM public.measurements m
  WHERE (m.approval IN ( SELECT approvals.record
           FROM public.approvals
          WHERE (approvals.instrument = 'speed'::text)));
CREATE TABLE public.statements (
    record bigint NOT NULL,
    recorded_at timestamp with time zone NOT NULL,
    kind text NOT NULL,
    subject text NOT NULL,
    meter text,
    module text,
    summary text,
    digest text NOT NULL,
    payload_type text NOT NULL,
    payload bytea NOT NULL
);
CREATE TABLE public.tickets (
    record bigint NOT NULL,
    meter text,
    counter bigint,
    module text,
    captured_ns bigint,
    site text,
    kmh text,
    withdrawn_by bigint,
    reason text
);
INSERT INTO public.approvals VALUES (11, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'speed', '1.0.0');
INSERT INTO public.approvals VALUES (42, 'e4041979b0a997b8811a230446e1e8c5e9e681fac7d3160d9d40bb4767866d3e', 'intervals', '1.0.0');
INSERT INTO public.approvals VALUES (55, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 'speed', '1.0.0');
INSERT INTO public.approvals VALUES (78, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 'speed', '1.0.0');
INSERT INTO public.approvals VALUES (94, '2cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed46', 'speed', '1.0.0');
INSERT INTO public.approvals VALUES (101, '0850baad99bb5e2cb3c5584d97418c1825cc4391dd1be8dabbe4e9f721491220', 'speed', '1.0.0');
INSERT INTO public.changes VALUES (27, 'statement');
INSERT INTO public.changes VALUES (24, 'measurement');
INSERT INTO public.changes VALUES (30, 'measurement');
INSERT INTO public.changes VALUES (31, 'measurement');
INSERT INTO public.changes VALUES (32, 'measurement');
INSERT INTO public.changes VALUES (36, 'statement');
INSERT INTO public.changes VALUES (40, 'statement');
INSERT INTO public.changes VALUES (47, 'measurement');
INSERT INTO public.changes VALUES (48, 'measurement');
INSERT INTO public.changes VALUES (49, 'measurement');
INSERT INTO public.changes VALUES (51, 'statement');
INSERT INTO public.changes VALUES (60, 'measurement');
INSERT INTO public.changes VALUES (63, 'measurement');
INSERT INTO public.changes VALUES (66, 'measurement');
INSERT INTO public.changes VALUES (71, 'measurement');
INSERT INTO public.changes VALUES (76, 'measurement');
INSERT INTO public.changes VALUES (83, 'measurement');
INSERT INTO public.changes VALUES (86, 'measurement');
INSERT INTO public.changes VALUES (89, 'measurement');
INSERT INTO public.changes VALUES (92, 'measurement');
INSERT INTO public.changes VALUES (99, 'measurement');
INSERT INTO public.changes VALUES (106, 'measurement');
INSERT INTO public.changes VALUES (109, 'measurement');
INSERT INTO public.changes VALUES (112, 'measurement');
INSERT INTO public.consumers VALUES ('tickets', 112);
INSERT INTO public.fields VALUES (11, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (11, 2, 'length', 'mm', 0);
INSERT INTO public.fields VALUES (11, 3, 'direction', '1', 0);
INSERT INTO public.fields VALUES (42, 1, 'energy', 'Wh', 0);
INSERT INTO public.fields VALUES (42, 2, 'starts_at', 's since 1970', 0);
INSERT INTO public.fields VALUES (42, 3, 'ends_at', 's since 1970', 0);
INSERT INTO public.fields VALUES (55, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (55, 2, 'speed_expanded_uncertainty', 'km/h', -3);
INSERT INTO public.fields VALUES (78, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (78, 2, 'speed_expanded_uncertainty', 'km/h', -1);
INSERT INTO public.fields VALUES (94, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (94, 2, 'speed_expanded_uncertainty', '%', -1);
INSERT INTO public.fields VALUES (101, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (101, 2, 'begun_at', 's since 1970', 0);
INSERT INTO public.fields VALUES (101, 3, 'ended_at', 's since 1970', 0);
INSERT INTO public.judged_sites VALUES (17, 'km 70');
INSERT INTO public.judged_sites VALUES (34, 'km 70');
INSERT INTO public.limits VALUES ('km 7', 60);
INSERT INTO public.limits VALUES ('home', 60);
INSERT INTO public.limits VALUES ('km 70', 60);
INSERT INTO public.measurement_rows VALUES (24, 15, 11, 1, '2026-01-01 05:31:00+05:30', 1767225660000000000, '2026-01-01 05:31:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (30, 17, 11, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (31, 19, 11, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (32, 15, 11, 2, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (47, 44, 42, 1, '2026-01-01 07:32:00+05:30', 1767232920000000000, '2026-01-01 07:32:00+05:30', false, NULL, NULL, '{1,1767225720,1767229320}', 'Wh', 0, NULL, NULL, '1', 1767225720000000000, 1767229320000000000);
INSERT INTO public.measurement_rows VALUES (48, 44, 42, 2, '2026-01-01 07:32:00+05:30', 1767232920000000000, '2026-01-01 07:32:00+05:30', false, NULL, NULL, '{1,1767229320,1767232920}', 'Wh', 0, NULL, NULL, '1', 1767229320000000000, 1767232920000000000);
INSERT INTO public.measurement_rows VALUES (49, 44, 42, 3, '2026-01-01 07:32:00+05:30', 1767232920000000000, '2026-01-01 07:32:00+05:30', false, NULL, 'periodUnknown', '{1,0,3600}', 'Wh', 0, NULL, NULL, '1', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (60, 57, 55, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, NULL, '{90000,7000}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (63, 57, 55, 2, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'tooUncertain', '{90000,7001}', 'km/h', -3, NULL, NULL, '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (66, 57, 55, 3, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags,tooUncertain', '{90000,22800}', 'km/h', -3, NULL, NULL, '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (71, 68, 55, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, NULL, '{90000,22800}', 'km/h', -3, 90000, '90.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (76, 73, 55, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, NULL, '{90000,22800}', 'km/h', -3, NULL, NULL, '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (83, 80, 78, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{90000,70}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (86, 80, 78, 2, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{90000,71}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (89, 80, 78, 3, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{90000,-1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (92, 80, 78, 4, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{9223372036854775807,1}', 'km/h', -3, NULL, NULL, '9223372036854775.807', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (99, 96, 94, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{90000,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (106, 103, 101, 1, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{90000,1767232975,1767232980}', 'km/h', -3, NULL, NULL, '90.000', 1767232975000000000, 1767232980000000000);
INSERT INTO public.measurement_rows VALUES (109, 103, 101, 2, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags', '{-9223372036854775808,1767232975,1767232980}', 'km/h', -3, NULL, NULL, '-9223372036854775.808', 1767232975000000000, 1767232980000000000);
INSERT INTO public.measurement_rows VALUES (112, 103, 101, 3, '2026-01-01 07:33:00+05:30', 1767232980000000000, '2026-01-01 07:33:00+05:30', false, NULL, 'statusFlags,periodUnknown', '{-9223372036854775808,0,0}', 'km/h', -3, NULL, NULL, '-9223372036854775.808', NULL, NULL);
INSERT INTO public.meters VALUES ('tested', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('plain', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('moved', 'model', 'approval', 'km 70', 0, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('house', 'model', 'approval', 'home', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('rough', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('only-stated', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('no-table', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('coarse', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('relative', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('timed', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.mirror VALUES (3, 'f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce', 'test.lacre/f70df9fd13e676fc', false, 43, 43, '3d5e418b82a415aac25f0c00c84d94116fbb69225bd1167041fe052530af93dc', '2026-01-01 07:33:00+05:30', 1767232980000000000, 0, '1970-01-01 05:30:00+05:30', 0, 0, NULL, false, 0);
INSERT INTO public.objections VALUES (27, 'tested', NULL, 'canaryRevealed', 'canary', '', 24, 25, 1767225660000000000, 1767225660000000001);
INSERT INTO public.objections VALUES (36, 'moved', NULL, 'parametersCorrected', 'caveat', 'a slip of the pen', 0, 9223372036854775807, 0, 1767225780000000000);
INSERT INTO public.objections VALUES (40, 'moved', NULL, 'parametersCorrected', 'caveat', 'a slip of the pen', 0, 9223372036854775807, 0, 1767225780000000000);
INSERT INTO public.objections VALUES (40, 'moved', NULL, 'parametersCorrected', 'caveat', 'a slip of the pen', 0, 9223372036854775807, 1767225780000000000, 1767225840000000000);
INSERT INTO public.objections VALUES (51, 'house', NULL, 'meterDoubted', 'contested', 'under examination', 0, 9223372036854775807, 1767225780000000000, 1767225840000000000);
INSERT INTO public.parameters VALUES (15, 'tested', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (19, 'plain', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (17, 'moved', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 70', 0, 0, 0, 'km 7', 'br', 0, 1767225780000000000);
INSERT INTO public.parameters VALUES (34, 'moved', 2, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 70', 0, 0, 0, 'km 8', 'br', 1767225780000000000, 1767225840000000000);
INSERT INTO public.parameters VALUES (38, 'moved', 3, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 70', 0, 0, 0, 'km 70', 'br', 1767225840000000000, 9223372036854775807);
INSERT INTO public.parameters VALUES (44, 'house', 1, 'e4041979b0a997b8811a230446e1e8c5e9e681fac7d3160d9d40bb4767866d3e', 'home', 1, -228000000, -431000000, 'home', '', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (57, 'rough', 1, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (68, 'only-stated', 1, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 'km 7', 1, -228000000, -431000000, 'km 7', 'stated', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (73, 'no-table', 1, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 'km 7', 1, -228000000, -431000000, 'km 7', '', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (80, 'coarse', 1, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (96, 'relative', 1, '2cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed46', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (103, 'timed', 1, '0850baad99bb5e2cb3c5584d97418c1825cc4391dd1be8dabbe4e9f721491220', 'km 7', 1, -228000000, -431000000, 'km 7', '', 0, 9223372036854775807);
INSERT INTO public.period_objections VALUES (15, 'tested', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (15, 'tested', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (19, 'plain', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (19, 'plain', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (17, 'moved', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (17, 'moved', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (44, 'house', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (44, 'house', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (51, 'house', NULL, 'meterDoubted', 'contested', 'under examination', 0, 9223372036854775807, 0, 9223372036854775807, 1767225780000000000, 1767225840000000000);
INSERT INTO public.period_objections VALUES (57, 'rough', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (57, 'rough', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (68, 'only-stated', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (68, 'only-stated', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (73, 'no-table', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (73, 'no-table', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (80, 'coarse', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (80, 'coarse', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (96, 'relative', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (96, 'relative', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (103, 'timed', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (103, 'timed', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.statements VALUES (0, '2026-01-01 05:30:00+05:30', 'network_config', 'network', NULL, NULL, NULL, 'f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce', 'application/vnd.lacre.network-config.v1+protobuf', '\x0a1512076e6574776f726b1801288080e8ef9eca9cc318120a746573742e6c616372651a2b0a066f72672d3030122101fccc2f32f632835f1a0aedff8975f2c3795577aad5e02031e83b5f039ae131301a2b0a066f72672d30311221015cbc3b79bb4390d176829500dae9886caf2939f2b62f9b49655517d01e80636e1a2b0a066f72672d3032122101aaa41cc26d325eeb939db5b75a7dfcc2f0d0fa10d09175f27c4707d89e12c38c1a2b0a066f72672d3033122101eb8a5985b58ebd40da88edaff00accaaff6bf83d86dfd1cac7c3b44f664a8174225a0a0a7265706c6963612d303012066f72672d30301a21010c3cbc3cb50b35dc400bbd5dd594059949d49294b01d78277dbe545deb5cd86b222101a6d596aebd92422ad18af87f3bcee0b8c71d20c1b352b62a6c4447f539a701b0225a0a0a7265706c6963612d303112066f72672d30311a2101302fb235f1e8abbe6350571324800834dfa264182b82d87c5796aac539000de22221018146dbbbe500081c3b0598574e6433700fba07465cabcc40e8b1e0e0f285e348225a0a0a7265706c6963612d303212066f72672d30321a21018083421469a54b83844fed3b1a14f3070d291f4c780e2e702eb07d1edad6a0fc222101d4bf24a0b97015e24837300fb8123772ec68f92582cfad2a8ca2343c08515106225a0a0a7265706c6963612d303312066f72672d30331a21014feb73985d70dc2d6eac0c8c46300b8aac10079226cf3993a2072f1912b42aed22210110939b3ab97d95570cc814f86bbfa660e4df6b83e0a46016b6fffe551e8a62ee280332310a026e62122101331bda554a427cf41363d4e72eff5aa4060f4e804817d8c5db036b7fe087c889180122066f72672d30303a12088080bc8ac9d2131080c8afa025180820084005');
INSERT INTO public.statements VALUES (1, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/gateway-00', NULL, NULL, NULL, '2daec8266fc551611fcb9372d89d56514b96c72c3761dbe8133eac02dd4d8199', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a3f0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120f6e6f64652f676174657761792d30301801288080e8ef9eca9cc318120a676174657761792d30301a066f72672d303020032a21026dfec14e31d78cff6d866ca771b74d2ab65a7e370c6fa38697b4c9f8d9b722a53220fd0d90f72b160f464b51ea629145bfaa0eede0459baa400a0b331631af3c33c3');
INSERT INTO public.statements VALUES (2, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/endorser-00', NULL, NULL, NULL, '1bdb45414012c54c50cfddbf7e1119f86ad33638fdd56c50cd5075aed7dd4b65', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a400a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12106e6f64652f656e646f727365722d30301801288080e8ef9eca9cc318120b656e646f727365722d30301a066f72672d303020022a210279e472af83bec8b8fa0661c5987de588cd639924b074040d91ccfde2474599bf3220324e86929e7aca7039c54b15e1b51c4b1f904a4768caa1468fc5440b14548ddf');
INSERT INTO public.statements VALUES (3, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/endorser-01', NULL, NULL, NULL, '9c289cfb67b5522cca5ff9121015978e5a610c1bf91507b3e3a6ecb72654db7f', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a400a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12106e6f64652f656e646f727365722d30311801288080e8ef9eca9cc318120b656e646f727365722d30311a066f72672d303120022a2102abd64655087f5775932added3883246c0e630663cc702a87c0a5f073a77cce0732207b088bc6553f9be48375c90b344b23c5f30ee001b095647d230a2f88d488f72d');
INSERT INTO public.statements VALUES (4, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/endorser-02', NULL, NULL, NULL, '737c250d17a068f7c767766caf32a55fc0d6ec79b800d84f2e21df4a2180cd65', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a400a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12106e6f64652f656e646f727365722d30321801288080e8ef9eca9cc318120b656e646f727365722d30321a066f72672d303220022a210269cf25b2ae274c7a6cd8355d9f656945e8c7069ebec6ff13a97a836968a762b63220b0c9d25f5830466701384e054657219c25e4b30dda04020ab88c69f4e097e387');
INSERT INTO public.statements VALUES (5, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/endorser-03', NULL, NULL, NULL, '4b48458f500023d28bd9386cc1659357a8d1692af339f394e5277d2dbf513669', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a400a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12106e6f64652f656e646f727365722d30331801288080e8ef9eca9cc318120b656e646f727365722d30331a066f72672d303320022a2102c034425f940e781750e39419fd5b53816035af225188ec6d51166a458ce3b956322087f3342e355c4abd6b416b2d2558e91f4de6a70e982ca41e9c8fafd01f982bad');
INSERT INTO public.statements VALUES (6, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/replica-00', NULL, NULL, NULL, '03e4dbedf836933dbdb3714c66dc2a5e73ca96522c8ba9fd159090599d5599a8', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a3f0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120f6e6f64652f7265706c6963612d30301801288080e8ef9eca9cc318120a7265706c6963612d30301a066f72672d303020012a21025479b1fab4c7dd051f0302406016a1cc867ca0d916fb969e692b0c84d688cb3c3220b7d0f942f18f651d7fe313b8229bf0a129c9f7a7f68afd2e806590b9742d611b');
INSERT INTO public.statements VALUES (7, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/replica-01', NULL, NULL, NULL, 'c160bd0e50cb83bdfac1a123ff53ba1198df006c7f92fa33c161a47154a4cb00', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a3f0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120f6e6f64652f7265706c6963612d30311801288080e8ef9eca9cc318120a7265706c6963612d30311a066f72672d303120012a210262f4203a6f4bbf29555818a3706c9d790a49deedf0c90f4dfca8a9d9ae2230d032207e95d4d95b4e9aa79846181e5fa2dc262f83a1fdc845e52181c3387f0e333246');
INSERT INTO public.statements VALUES (8, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/replica-02', NULL, NULL, NULL, '0f4760b5df888dc9401dea6e99011c11acd978f4917346f981e214a67284f37a', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a3f0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120f6e6f64652f7265706c6963612d30321801288080e8ef9eca9cc318120a7265706c6963612d30321a066f72672d303220012a21022f11b79e1cd9b80babcc61f525cf737b6b62ea844c8d6227d85efec6c71b04723220ce3ddaa2a3e33e8ff2015486809f6b8167202353969cee32d99f534f8da4be65');
INSERT INTO public.statements VALUES (9, '2026-01-01 05:30:00+05:30', 'node_registration', 'node/replica-03', NULL, NULL, NULL, '3086d9d3c4e1ededb5747a754d2c9777b00c095a4deaed5546eb4f4a027a49e7', 'application/vnd.lacre.node-registration.v1+protobuf', '\x0a3f0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120f6e6f64652f7265706c6963612d30331801288080e8ef9eca9cc318120a7265706c6963612d30331a066f72672d303320012a2102d08529fd9e2a832e84ec5774eddc2b00b8cce5c28871d18552f436a97056fcb73220845e4a23cc638d7cfb64a946cd49839cd0fef646bcf7431c8371fc2fe35ff507');
INSERT INTO public.statements VALUES (11, '2026-01-01 05:30:00+05:30', 'approval', 'algorithm/c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', NULL, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', 'de43d795d2a1e15d2c5c88cb8a44f04cd45d539c5080bab4c1af83bbaad7e837', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227370656564222c22646967657374223a7b22736861323536223a2263316433336430363336663930386536663961663035656639373362373238663630313966633233313963396138363539353064626331613032303034636664227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430303a30303a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227370656564222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a227370656564222c22756e6974223a226b6d2f68222c227363616c65223a2d337d2c7b226e616d65223a226c656e677468222c22756e6974223a226d6d222c227363616c65223a307d2c7b226e616d65223a22646972656374696f6e222c22756e6974223a2231222c227363616c65223a307d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (13, '2026-01-01 05:30:00+05:30', 'national_table', 'table/br', NULL, NULL, NULL, 'd35f67683966d12596cbcc5d9df9f3d7243a8b99a3045bfa9150b6d2e01dbd7b', 'application/vnd.lacre.national-table.v1+protobuf', '\x0a380a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12087461626c652f62721801288080e8ef9eca9cc3181202627218012080dc82edc7ca9cc3182a05737065656432046b6d2f683805420708c09a0c10b06d420418f0a204480150025a0a616e206578616d706c656003');
INSERT INTO public.statements VALUES (15, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/tested', 'tested', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '058a3fe7e96fa0ab32884f5266f9bceef4465348a988a0a7f1071907c6ab7f1c', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3c0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c6d657465722f74657374656418012880b085b2fecb9cc31812067465737465641a21024c938fd5abd1b3e4f27b0f391273c2a364bc8ff9785a6afb4d5573123aebcc6d2a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (17, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/moved', 'moved', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '712ff7a5b25888eaadc6ca6b5ea8c6d22bbc83c5cff0e4664f121b13c5eac190', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f6d6f76656418012880b085b2fecb9cc31812056d6f7665641a2102c3a468b4304a66c96a5d578c73679ae02ccd104b3b74c331313aefe9390af6f72a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (19, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/plain', 'plain', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '27e309393ff17fa2202a6da77fd02b7991e41d2f2fc168c6b786524eee3a5854', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f706c61696e18012880b085b2fecb9cc3181205706c61696e1a2102f7d6a7680b3982571751e25ed55773a9c27fad14e5e86aed5f5d7bad0173961d2a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (21, '2026-01-01 05:31:00+05:30', 'canary_commitment', 'canary/test', NULL, NULL, NULL, 'e0b744e47f8b4f8b1820f111df735d921a69644b7f1ef28c61114ce787dd7ad2', 'application/vnd.lacre.canary-commitment.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b63616e6172792f7465737418012880b085b2fecb9cc3181204746573741a202cce6b847789d75c1ef8f6dbf3cce4124714c26500e1ff274aa6a9860722b1ac22026e62');
INSERT INTO public.statements VALUES (27, '2026-01-01 05:31:00+05:30', 'canary_reveal', 'canary/test', NULL, NULL, NULL, '13a16ffec7788871c2fa52f46ccb730c7370ac9eeb65b359a785f7eccf390ee5', 'application/vnd.lacre.canary-reveal.v1+protobuf', '\x0a5d0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b63616e6172792f7465737418022220e0b744e47f8b4f8b1820f111df735d921a69644b7f1ef28c61114ce787dd7ad22880b085b2fecb9cc3181204746573741a720a200000000000000000000000000000000000000000000000000000000000000000124e0a0674657374656410011a20ef63cfbe16a18e0a12fd72ab11d44670a96e29aa48801994ff649cf5aa43b3fd22200000000003000000905f010000000000681000000000000001000000000000002201012a026e62');
INSERT INTO public.statements VALUES (34, '2026-01-01 05:32:00+05:30', 'meter_parameters', 'meter/moved', 'moved', NULL, 'parameters of version 2 from 2026-01-01T00:03:00Z, seal seal again: laid anew', 'f5121c18efbfacb92db975e0c600c92bf74d41615fb65b322cfac6d90125f305', 'application/vnd.lacre.meter-parameters.v1+protobuf', '\x0a5d0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f6d6f76656418022220712ff7a5b25888eaadc6ca6b5ea8c6d22bbc83c5cff0e4664f121b13c5eac1902880e0a2f4ddcd9cc31812056d6f7665641802208090c0b6bdcf9cc3182a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd3080897a3a068092f401f40342060a046b6d20384a0a7365616c20616761696e520262725a096c61696420616e6577');
INSERT INTO public.statements VALUES (36, '2026-01-01 05:32:00+05:30', 'correction', 'correction/moved', 'moved', NULL, 'corrects statement 1 (registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate): the correct parameters are those of statement f5121c18..: a slip of the pen', 'd85e9913a1bf8bd664808bf2b3956ebbc6c80cb56627876fb5b11dcb508ef01c', 'application/vnd.lacre.correction.v1+protobuf', '\x0a400a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce1210636f7272656374696f6e2f6d6f76656418012880e0a2f4ddcd9cc31812056d6f7665641a81050ab0030aad030a346170706c69636174696f6e2f766e642e6c616372652e6d657465722d726567697374726174696f6e2e76312b70726f746f62756612ed010a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f6d6f76656418012880b085b2fecb9cc31812056d6f7665641a2102c3a468b4304a66c96a5d578c73679ae02ccd104b3b74c331313aefe9390af6f72a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a0262721a84010a4037616562396463356338386162393766643634303463393664376533303835633832393036303337653038616635653533656266366365323636383166386330124087b6e65ea884b8c3baa33c120bbc2cccfed7f3b26e5f10e0bfe4866ef4aa81f5763a6d9b43bda4e64cf6fa04a0e4fcb7ca60fae03adab69d1fff8c25ac36430710111a20698600eb0144dee08d4d2f71ec3dea559c58399862eab6dbb7c04233ffd171bc1a209e4a07aad0c249ab4b84101fe560643815007f2502aef191bdca02e5892b81d11a20a191b488ec4182dd0e993181a5a6f462539920317de408a2ac38c729f1b0e0ff1a20370af729cdeea42794b786e8858094854d96915896f2a258ad27e65ac52b491f1a202aaded090482c238db580dbed8b3f0879fa751bf0472468d2453efbf0125d3811a2096609c592cbbf4cf05d71d3e9be64d4a1a3f5762891970e66a95da7580de4abe200b3220f5121c18efbfacb92db975e0c600c92bf74d41615fb65b322cfac6d90125f3053a116120736c6970206f66207468652070656e');
INSERT INTO public.statements VALUES (38, '2026-01-01 05:32:00+05:30', 'meter_parameters', 'meter/moved', 'moved', NULL, 'parameters of version 3 from 2026-01-01T00:04:00Z, seal seal again: laid anew', 'f3d195d03daa339ce5eedfe88c1a8ab13412cf4343f20f7a2f4d6c7ac4055f1f', 'application/vnd.lacre.meter-parameters.v1+protobuf', '\x0a5d0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f6d6f76656418032220f5121c18efbfacb92db975e0c600c92bf74d41615fb65b322cfac6d90125f3052880e0a2f4ddcd9cc31812056d6f76656418032080c0ddf89cd19cc3182a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd3080897a3a068092f401f40342070a056b6d2037304a0a7365616c20616761696e520262725a096c61696420616e6577');
INSERT INTO public.statements VALUES (40, '2026-01-01 05:32:00+05:30', 'correction', 'correction/moved', 'moved', NULL, 'corrects statement 2 (parameters of version 2 from 2026-01-01T00:03:00Z, seal seal again: laid anew): the correct parameters are those of statement f3d195d0..: a slip of the pen', 'ccfbe5ce83e0a01a334071a41dd1f29466cc733984c5c1c6451efdd848c46f39', 'application/vnd.lacre.correction.v1+protobuf', '\x0a620a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce1210636f7272656374696f6e2f6d6f76656418022220d85e9913a1bf8bd664808bf2b3956ebbc6c80cb56627876fb5b11dcb508ef01c2880e0a2f4ddcd9cc31812056d6f7665641a91040a84030a81030a326170706c69636174696f6e2f766e642e6c616372652e6d657465722d706172616d65746572732e76312b70726f746f62756612c3010a5d0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f6d6f76656418022220712ff7a5b25888eaadc6ca6b5ea8c6d22bbc83c5cff0e4664f121b13c5eac1902880e0a2f4ddcd9cc31812056d6f7665641802208090c0b6bdcf9cc3182a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd3080897a3a068092f401f40342060a046b6d20384a0a7365616c20616761696e520262725a096c61696420616e65771a84010a4037616562396463356338386162393766643634303463393664376533303835633832393036303337653038616635653533656266366365323636383166386330124056652531bf42a315c57fce648b5c0bcfad78e2950a0d630a5919a7b5069b5b7481e942f862b514e113decc5b2da2dbf1d3bd89f3ee095949dd02a082954c0f0810221a207a0c4c8351e8b92c7379cfdadfc719f947ba82c661752c4783890186c0fbabc91a20e254cf84fa5da3088025e95856681477dde424c8c38ef25ae3a279846dbd095c1a201cde134b3d0f83a074e20274ae12c35775eb10b0e64c0922875862c3eb9750411a209ed0ae06556d328d8d5ddd6ff99ff7b39a25b9cb478c60993635623d04eea53f200d3220f3d195d03daa339ce5eedfe88c1a8ab13412cf4343f20f7a2f4d6c7ac4055f1f3a116120736c6970206f66207468652070656e');
INSERT INTO public.statements VALUES (42, '2026-01-01 05:32:00+05:30', 'approval', 'algorithm/e4041979b0a997b8811a230446e1e8c5e9e681fac7d3160d9d40bb4767866d3e', NULL, 'e4041979b0a997b8811a230446e1e8c5e9e681fac7d3160d9d40bb4767866d3e', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', '16c7601ed71f8cc2b130cad2adf475a1b8f9444e0cdbc9a1be7aa4a9761548d1', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a22696e74657276616c73222c22646967657374223a7b22736861323536223a2265343034313937396230613939376238383131613233303434366531653863356539653638316661633764333136306439643430626234373637383636643365227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430303a30323a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a22696e74657276616c73222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a22656e65726779222c22756e6974223a225768222c227363616c65223a307d2c7b226e616d65223a227374617274735f6174222c22756e6974223a22732073696e63652031393730222c227363616c65223a307d2c7b226e616d65223a22656e64735f6174222c22756e6974223a22732073696e63652031393730222c227363616c65223a307d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (44, '2026-01-01 05:32:00+05:30', 'meter_registration', 'meter/house', 'house', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'f243802b4617a3c6f71e8a720624a2c776b8ebe70cd334aca8d2189fe9069826', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f686f75736518012880e0a2f4ddcd9cc3181205686f7573651a21027542ecf40a4218edd7773b4660855c6831960bfc45736c72abb50843fe7beca92a056d6f64656c3208617070726f76616c3a20e4041979b0a997b8811a230446e1e8c5e9e681fac7d3160d9d40bb4767866d3e40024880897a52068092f401f4035a140a04686f6d6510ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c7001');
INSERT INTO public.statements VALUES (51, '2026-01-01 07:32:00+05:30', 'doubt', 'doubt/meter/house', 'house', NULL, 'captures of meter/house from 2026-01-01T00:03:00Z until 2026-01-01T00:04:00Z are in doubt: under examination', '92d7b1390d54c12d549fca926fafffb77c11529e07912e6c15e4c62c350a54c6', 'application/vnd.lacre.doubt.v1+protobuf', '\x0a410a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce1211646f7562742f6d657465722f686f75736518012880e0e7ffa39f9ec318120b6d657465722f686f7573651a14088090c0b6bdcf9cc3181080c0ddf89cd19cc3182211756e646572206578616d696e6174696f6e');
INSERT INTO public.statements VALUES (53, '2026-01-01 07:32:00+05:30', 'national_table', 'table/stated', NULL, NULL, NULL, '8d489237894ca3a53c170426a151e27e67de97487ff9834fa81698d8c89183ea', 'application/vnd.lacre.national-table.v1+protobuf', '\x0a3c0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c7461626c652f73746174656418012880e0e7ffa39f9ec318120673746174656418012080bc82fdcc9f9ec3182a05737065656432046b6d2f683805420708c09a0c10b06d420418f0a204480150025a0a616e206578616d706c6560036801');
INSERT INTO public.statements VALUES (55, '2026-01-01 07:33:00+05:30', 'approval', 'algorithm/7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', NULL, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', '898f91ef7aacfa1664a4d6ab8df723a332a7bce16f8306b864038629512a77ae', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227370656564222c22646967657374223a7b22736861323536223a2237643965393335343730333139386337613232353861343463386564626136333730613834333738303334316166616537366463353133356664656536393066227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430323a30333a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227370656564222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a227370656564222c22756e6974223a226b6d2f68222c227363616c65223a2d337d2c7b226e616d65223a2273706565645f657870616e6465645f756e6365727461696e7479222c22756e6974223a226b6d2f68222c227363616c65223a2d337d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (57, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/rough', 'rough', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '3a15fbaacb21ddf9ba2a71823e18bed206269c4cb96c93d1cb82e424be0a11a4', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f726f756768180128809085c283a19ec3181205726f7567681a2102a3e2627273824763a759a50423c42d2f2e6391eff374e38ed536f5b9588cb9432a056d6f64656c3208617070726f76616c3a207d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (68, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/only-stated', 'only-stated', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'a938d07e21a91f6c8ae2cdcf5e0666cd375b937e5657f3439db22e7f7214faea', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a410a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12116d657465722f6f6e6c792d737461746564180128809085c283a19ec318120b6f6e6c792d7374617465641a21027aaa9c15b8c8f364392c1427ac966afb0be55bf05772027f6bf3500bb6365dcf2a056d6f64656c3208617070726f76616c3a207d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a06737461746564');
INSERT INTO public.statements VALUES (73, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/no-table', 'no-table', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '822936fc92e448be076174a6165e01d1cc5b1c70d4981c1fe8d0e18c8660ab9e', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3e0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120e6d657465722f6e6f2d7461626c65180128809085c283a19ec31812086e6f2d7461626c651a2102682b8f23e65b203e9efd31f63a3b3346ed15adc81cbd2fb03b9dc75547e509152a056d6f64656c3208617070726f76616c3a207d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c7001');
INSERT INTO public.statements VALUES (78, '2026-01-01 07:33:00+05:30', 'approval', 'algorithm/fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', NULL, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', '72d161e00e33487f7c4fcddb926f582e75c17d5b9f7266f9b68142569bb8c165', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227370656564222c22646967657374223a7b22736861323536223a2266623863343663323230323036376531653032386665653536636266326431333739313263343937333432666438313661333062383339356531323032663562227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430323a30333a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227370656564222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a227370656564222c22756e6974223a226b6d2f68222c227363616c65223a2d337d2c7b226e616d65223a2273706565645f657870616e6465645f756e6365727461696e7479222c22756e6974223a226b6d2f68222c227363616c65223a2d317d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (80, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/coarse', 'coarse', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '7972773db356e99062922276105a4a7b527fa221e886475625ad4b537436b6ae', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3c0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c6d657465722f636f61727365180128809085c283a19ec3181206636f617273651a21029f3e644555a4b9377235ca9aac350c0fa4a333268100311c352bd8fb31ef88692a056d6f64656c3208617070726f76616c3a20fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (94, '2026-01-01 07:33:00+05:30', 'approval', 'algorithm/2cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed46', NULL, '2cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed46', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', 'ab6d82709493dba91c74f703a05934d965a8ef4e15539333cdd739dc3acd9fa3', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227370656564222c22646967657374223a7b22736861323536223a2232636363663664313764656238353031373933656462316364336533313437343331343730383332653630333863393363386634363032653966373965643436227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430323a30333a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227370656564222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a227370656564222c22756e6974223a226b6d2f68222c227363616c65223a2d337d2c7b226e616d65223a2273706565645f657870616e6465645f756e6365727461696e7479222c22756e6974223a2225222c227363616c65223a2d317d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (96, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/relative', 'relative', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'aeaeacbdc949874714040e588d1cba5e4482b455240b4e03724c3ddf91540947', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3e0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120e6d657465722f72656c6174697665180128809085c283a19ec318120872656c61746976651a21022dc11f0eed98e1086011ef090f2964b12d65c93e648341c623b431c0584380aa2a056d6f64656c3208617070726f76616c3a202cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed4640024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (101, '2026-01-01 07:33:00+05:30', 'approval', 'algorithm/0850baad99bb5e2cb3c5584d97418c1825cc4391dd1be8dabbe4e9f721491220', NULL, '0850baad99bb5e2cb3c5584d97418c1825cc4391dd1be8dabbe4e9f721491220', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', 'ba0ca51175da466dd26c4dbe4a57007d8e0e351ebdb6eb4456e14da5e8628ce7', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227370656564222c22646967657374223a7b22736861323536223a2230383530626161643939626235653263623363353538346439373431386331383235636334333931646431626538646162626534653966373231343931323230227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430323a30333a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227370656564222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a227370656564222c22756e6974223a226b6d2f68222c227363616c65223a2d337d2c7b226e616d65223a22626567756e5f6174222c22756e6974223a22732073696e63652031393730222c227363616c65223a307d2c7b226e616d65223a22656e6465645f6174222c22756e6974223a22732073696e63652031393730222c227363616c65223a307d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (103, '2026-01-01 07:33:00+05:30', 'meter_registration', 'meter/timed', 'timed', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'c22c98364b81baa35e71ffcc616db32f235d2900c11de3b7bf7a32a66e6d6b30', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f74696d6564180128809085c283a19ec318120574696d65641a2102db2a08bde27134f766604e1b715112ce9dc73cdd70bc5ae5fd906b8069273b5e2a056d6f64656c3208617070726f76616c3a200850baad99bb5e2cb3c5584d97418c1825cc4391dd1be8dabbe4e9f72149122040024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c7001');
INSERT INTO public.tickets VALUES (31, 'plain', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 1767225720000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (32, 'tested', 2, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 1767225720000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (60, 'rough', 1, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 1767232980000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (71, 'only-stated', 1, '7d9e9354703198c7a2258a44c8edba6370a843780341afae76dc5135fdee690f', 1767232980000000000, 'km 7', '90.000', NULL, NULL);
INSERT INTO public.tickets VALUES (83, 'coarse', 1, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 1767232980000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (86, 'coarse', 2, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 1767232980000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (89, 'coarse', 3, 'fb8c46c2202067e1e028fee56cbf2d137912c497342fd816a30b8395e1202f5b', 1767232980000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (99, 'relative', 1, '2cccf6d17deb8501793edb1cd3e3147431470832e6038c93c8f4602e9f79ed46', 1767232980000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (30, 'moved', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 1767225720000000000, 'km 70', '83.000', NULL, NULL);
ALTER TABLE ONLY public.approvals
    ADD CONSTRAINT approvals_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (cursor);
ALTER TABLE ONLY public.consumers
    ADD CONSTRAINT consumers_pkey PRIMARY KEY (name);
ALTER TABLE ONLY public.corrected
    ADD CONSTRAINT corrected_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.evidence
    ADD CONSTRAINT evidence_pkey PRIMARY KEY (record, place);
ALTER TABLE ONLY public.fields
    ADD CONSTRAINT fields_pkey PRIMARY KEY (approval, place);
ALTER TABLE ONLY public.judged_sites
    ADD CONSTRAINT judged_sites_pkey PRIMARY KEY (parameters);
ALTER TABLE ONLY public.limits
    ADD CONSTRAINT limits_pkey PRIMARY KEY (site);
ALTER TABLE ONLY public.measurement_rows
    ADD CONSTRAINT measurement_rows_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.meters
    ADD CONSTRAINT meters_pkey PRIMARY KEY (meter);
ALTER TABLE ONLY public.notice_codes
    ADD CONSTRAINT notice_codes_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.parameters
    ADD CONSTRAINT parameters_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.reassessed
    ADD CONSTRAINT reassessed_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.security_events
    ADD CONSTRAINT security_events_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.statements
    ADD CONSTRAINT statements_pkey PRIMARY KEY (record);
ALTER TABLE ONLY public.tickets
    ADD CONSTRAINT tickets_pkey PRIMARY KEY (record);
CREATE INDEX measurement_rows_captured ON public.measurement_rows USING btree (parameters, captured_at);
CREATE INDEX objections_meter ON public.objections USING btree (meter, until_ns, from_ns);
CREATE INDEX objections_module ON public.objections USING btree (module, until_ns, from_ns);
CREATE INDEX parameters_meter ON public.parameters USING btree (meter);
CREATE INDEX parameters_site ON public.parameters USING btree (site);
CREATE INDEX period_objections_meter ON public.period_objections USING btree (meter);
CREATE INDEX period_objections_module ON public.period_objections USING btree (module);
CREATE INDEX statements_digest ON public.statements USING btree (digest);
CREATE INDEX statements_meter ON public.statements USING btree (meter);
CREATE INDEX statements_module ON public.statements USING btree (module);
CREATE INDEX statements_subject ON public.statements USING btree (subject);
CREATE INDEX tickets_meter ON public.tickets USING btree (meter);
