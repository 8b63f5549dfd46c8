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
CREATE TABLE public.held_changes (
    cursor bigint NOT NULL,
    kind text NOT NULL
);
CREATE TABLE public.judged_sites (
    parameters bigint NOT NULL,
    site text
);
CREATE TABLE public.limits (
    site text NOT NULL,
    kmh integer NOT NULL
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
    upgraded_from integer DEFAULT 0 NOT NULL,
    held_from bigint,
    held_by text
);
CREATE VIEW public.measurements AS
 SELECT assessed.record,
    assessed.meter,
    assessed.counter,
    assessed.site,
    assessed.lane,
    assessed.captured_at,
    assessed.captured_ns,
    assessed.recorded_at,
    assessed.outcome,
    assessed.as_of,
    assessed.refusal,
    assessed.late,
    assessed.caveats,
    assessed.measured_text,
    assessed.considered_text,
    assessed.unit,
    assessed.considered,
    assessed.scale,
    assessed.module,
    assessed.approval,
    assessed.parameters,
    assessed.numbers,
    assessed.period_from_ns,
    assessed.period_until_ns,
        CASE
            WHEN ((assessed.considered IS NULL) AND (assessed.national_table <> ''::text)) THEN 'none'::text
            WHEN (assessed.outcome = 'unchallenged'::text) THEN 'certified'::text
            ELSE 'none'::text
        END AS use
   FROM ( SELECT m.record,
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
                      WHERE (((o.meter = p.meter) OR (o.module = p.module)) AND (o.effect <> 'caveat'::text) AND (m.record >= o.from_record) AND (m.record < o.until_record) AND (m.captured_ns >= o.from_ns) AND (m.captured_ns < o.until_ns))),
                    CASE
                        WHEN (m.record >= ( SELECT mirror.held_from
                           FROM public.mirror)) THEN 'held'::text
                        ELSE 'unchallenged'::text
                    END)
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
            m.period_until_ns,
            p.national_table
           FROM (public.measurement_rows m
             JOIN public.parameters p ON ((p.record = m.parameters)))) assessed;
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
        END AS direction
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
CREATE VIEW public.water_measurements AS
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
              WHERE ((g.approval = 28) AND (g.place = 1)))) AND (m.scale = 0)) THEN m.considered
            ELSE NULL::bigint
        END AS considered,
        CASE
            WHEN (m.refusal IS NOT NULL) THEN NULL::bigint
            WHEN (m.approval IN ( SELECT f.approval
               FROM (public.fields f
                 JOIN public.fields g USING (place, name, unit, scale))
              WHERE ((g.approval = 28) AND (g.place = 1)))) THEN m.numbers[1]
            ELSE NULL::bigint
        END AS use
   FROM public.measurements m
  WHERE (m.approval IN ( SELECT approvals.record
           FROM public.approvals
          WHERE (approvals.instrument = 'water'::text)));
INSERT INTO public.approvals VALUES (11, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'speed', '1.0.0');
INSERT INTO public.approvals VALUES (28, '9c71d2266c90dd18552e2ae5cec5e3c7ff3c98014f9b29a398b7d56c5e58a694', 'water', '1.0.0');
INSERT INTO public.changes VALUES (22, 'measurement');
INSERT INTO public.changes VALUES (23, 'measurement');
INSERT INTO public.changes VALUES (26, 'measurement');
INSERT INTO public.changes VALUES (33, 'measurement');
INSERT INTO public.changes VALUES (35, 'statement');
INSERT INTO public.consumers VALUES ('tickets', 35);
INSERT INTO public.fields VALUES (11, 1, 'speed', 'km/h', -3);
INSERT INTO public.fields VALUES (11, 2, 'length', 'mm', 0);
INSERT INTO public.fields VALUES (11, 3, 'direction', '1', 0);
INSERT INTO public.fields VALUES (28, 1, 'use', 'L', 0);
INSERT INTO public.limits VALUES ('km 7', 60);
INSERT INTO public.limits VALUES ('home', 60);
INSERT INTO public.measurement_rows VALUES (22, 17, 11, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (23, 19, 11, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, NULL, '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (26, 15, 11, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, 'statusFlags', '{90000,4200,1}', 'km/h', -3, 83000, '83.000', '90.000', NULL, NULL);
INSERT INTO public.measurement_rows VALUES (33, 30, 28, 1, '2026-01-01 05:32:00+05:30', 1767225720000000000, '2026-01-01 05:32:00+05:30', false, NULL, 'statusFlags', '{12}', 'L', 0, NULL, NULL, '12', NULL, NULL);
INSERT INTO public.meters VALUES ('faulty', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('plain', 'model', 'approval', 'km 7', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('tap', 'model', 'approval', 'home', 1, false, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.meters VALUES ('opened', 'model', 'approval', 'km 7', 1, true, '2027-01-01 05:30:00+05:30', false);
INSERT INTO public.mirror VALUES (5, 'f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce', 'test.lacre/f70df9fd13e676fc', false, 12, 12, 'b8bc3cd3b71405c37d565afa56b6e26a3613dd04baeac670a60579c01cfc1504', '2026-01-01 05:32:00+05:30', 1767225720000000000, 0, '1970-01-01 05:30:00+05:30', 0, 0, NULL, false, 0, NULL, NULL);
INSERT INTO public.objections VALUES (35, 'opened', NULL, 'meterSealBroken', 'contested', '', 0, 35, 1767225600000000001, 9223372036854775807);
INSERT INTO public.parameters VALUES (15, 'faulty', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (19, 'plain', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (30, 'tap', 1, '9c71d2266c90dd18552e2ae5cec5e3c7ff3c98014f9b29a398b7d56c5e58a694', 'home', 1, -228000000, -431000000, 'home', '', 0, 9223372036854775807);
INSERT INTO public.parameters VALUES (17, 'opened', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 'km 7', 1, -228000000, -431000000, 'km 7', 'br', 0, 9223372036854775807);
INSERT INTO public.period_objections VALUES (15, 'faulty', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (15, 'faulty', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (19, 'plain', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (19, 'plain', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (30, 'tap', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (30, 'tap', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
INSERT INTO public.period_objections VALUES (17, 'opened', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 0, 1767139200000000000);
INSERT INTO public.period_objections VALUES (17, 'opened', NULL, 'meterUnverified', 'contested', '', 0, 9223372036854775807, 0, 9223372036854775807, 1798761600000000000, 9223372036854775807);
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
INSERT INTO public.statements VALUES (15, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/faulty', 'faulty', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'ec7741f9647dfebe5e9b3d403a18ecd61772618e2a5558f595f0a91b6b01ab75', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3c0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c6d657465722f6661756c747918012880b085b2fecb9cc31812066661756c74791a2102bbf4576b78aec3ad51d068dbb247aa1ff00f608dbcc10c22fdd7f041ad06056f2a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (17, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/opened', 'opened', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', 'f66e8fe4f92224e6c355f2741b319265e3332295d4972ca1cf6a07645fe92286', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3c0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c6d657465722f6f70656e656418012880b085b2fecb9cc31812066f70656e65641a210281ac4a5d2e7f9f3e17d954435d004286da403c973257177bad7f6f37e315e0a32a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (19, '2026-01-01 05:31:00+05:30', 'meter_registration', 'meter/plain', 'plain', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '27e309393ff17fa2202a6da77fd02b7991e41d2f2fc168c6b786524eee3a5854', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a3b0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120b6d657465722f706c61696e18012880b085b2fecb9cc3181205706c61696e1a2102f7d6a7680b3982571751e25ed55773a9c27fad14e5e86aed5f5d7bad0173961d2a056d6f64656c3208617070726f76616c3a20c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd40024880897a52068092f401f4035a140a046b6d203710ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c70017a026272');
INSERT INTO public.statements VALUES (28, '2026-01-01 05:32:00+05:30', 'approval', 'algorithm/9c71d2266c90dd18552e2ae5cec5e3c7ff3c98014f9b29a398b7d56c5e58a694', NULL, '9c71d2266c90dd18552e2ae5cec5e3c7ff3c98014f9b29a398b7d56c5e58a694', 'approved by nb, valid from 2025-12-31T00:00:00Z until 2027-01-01T00:00:00Z', '5fe54f6fd22dec3aadb37626619f3afed4336ff22651e2a2acd0762188343da0', 'application/vnd.in-toto+json', '\x7b225f74797065223a2268747470733a2f2f696e2d746f746f2e696f2f53746174656d656e742f7631222c227375626a656374223a5b7b226e616d65223a227761746572222c22646967657374223a7b22736861323536223a2239633731643232363663393064643138353532653261653563656335653363376666336339383031346639623239613339386237643536633565353861363934227d7d5d2c2270726564696361746554797065223a2268747470733a2f2f6c616372652d6d6574726f6c6f67792e6769746875622e696f2f747970652d617070726f76616c2f7631222c22707265646963617465223a7b2273746174656d656e74223a7b226e6574776f726b223a2266373064663966643133653637366663323332326563313466643864306335373237313836356234336232386165363665646439343333633138303564646365222c2273657175656e6365223a312c226973737565644174223a22323032362d30312d30315430303a30323a30305a227d2c226e6f746966696564426f6479223a226e62222c226d616e756661637475726572223a7b226e616d65223a224d616b6572222c227075626c69634b6579223a22416250475873777466326b734e32677253755035754632335a6d477948786f6b6c6e584f4653727544614175227d2c226d6f64756c65223a7b226e616d65223a227761746572222c2276657273696f6e223a22312e302e30227d2c2270726f66696c6556657273696f6e223a312c226675656c4c696d6974223a313030303030302c22736368656d61223a7b22706172616d6574657273223a5b7b226e616d65223a2273706163696e67222c22756e6974223a22756d222c227363616c65223a307d2c7b226e616d65223a227468726573686f6c64222c22756e6974223a227065726d696c6c65222c227363616c65223a307d5d2c2276616c756573223a5b7b226e616d65223a22757365222c22756e6974223a224c222c227363616c65223a307d5d2c227265667573616c73223a5b7b22636f6465223a312c226e616d65223a224d414c464f524d45445f494e505554227d2c7b22636f6465223a322c226e616d65223a224c4f575f534e52227d5d7d2c22706f6c696379223a7b227468726573686f6c64223a322c226f66223a5b7b226f7267616e69736174696f6e223a226f72672d3030227d2c7b226f7267616e69736174696f6e223a226f72672d3031227d2c7b226f7267616e69736174696f6e223a226f72672d3032227d2c7b226f7267616e69736174696f6e223a226f72672d3033227d5d7d2c2276616c6964697479223a7b226e6f744265666f7265223a22323032352d31322d33315430303a30303a30305a222c226e6f744166746572223a22323032372d30312d30315430303a30303a30305a227d2c22746573745265706f7274223a7b22736861323536223a2237383861306562313137343032373937303861666364316338396464316563643038333561393266316263656135623365356238363231356133313064646362227d2c22646973636c6f73757265223a227075626c6963227d7d');
INSERT INTO public.statements VALUES (30, '2026-01-01 05:32:00+05:30', 'meter_registration', 'meter/tap', 'tap', NULL, 'registered, model model, seal seal, verified until 2027-01-01T00:00:00Z by certificate', '69a93d5b4cfb6e8ef1b1e925a2ea99c9c6508eeb0319f5338ecea0d3862721a8', 'application/vnd.lacre.meter-registration.v1+protobuf', '\x0a390a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce12096d657465722f74617018012880e0a2f4ddcd9cc31812037461701a2102baef8c95ef953737dd778ac60510ea7b86f4cc5f395e30c17d6f3beac5bdb0c82a056d6f64656c3208617070726f76616c3a209c71d2266c90dd18552e2ae5cec5e3c7ff3c98014f9b29a398b7d56c5e58a69440024880897a52068092f401f4035a140a04686f6d6510ff83b8d90118ffa6849b03200162210a0b6365727469666963617465108080ace5d5f788c318188080f4dcd1849ffb186a047365616c7001');
INSERT INTO public.statements VALUES (35, '2026-01-01 05:32:00+05:30', 'meter_status', 'meter/opened', 'opened', NULL, 'seal broken, last seen intact at 2026-01-01T00:00:00Z', 'eaabc7a28b87c154f933b1f35629aeefd3335b29d81219a6b45baf42fdb604ee', 'application/vnd.lacre.meter-status.v1+protobuf', '\x0a5e0a20f70df9fd13e676fc2322ec14fd8d0c57271865b43b28ae66edd9433c1805ddce120c6d657465722f6f70656e656418022220f66e8fe4f92224e6c355f2741b319265e3332295d4972ca1cf6a07645fe922862880e0a2f4ddcd9cc31812066f70656e65641803208080e8ef9eca9cc318');
INSERT INTO public.tickets VALUES (23, 'plain', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 1767225720000000000, 'km 7', '83.000', NULL, NULL);
INSERT INTO public.tickets VALUES (26, 'faulty', 1, 'c1d33d0636f908e6f9af05ef973b728f6019fc2319c9a865950dbc1a02004cfd', 1767225720000000000, 'km 7', '83.000', NULL, NULL);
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
ALTER TABLE ONLY public.held_changes
    ADD CONSTRAINT held_changes_pkey PRIMARY KEY (cursor);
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
