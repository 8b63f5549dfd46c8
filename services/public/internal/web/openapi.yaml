openapi: 3.1.0
info:
  title: Lacre web site
  version: "1"
  description: |
    The read-only API of lacre-public. It needs no authentication. Responses can gain fields, so ignore those that you
    do not know. Times are in RFC 3339, and days are UTC days. Under /api, counters and record indexes are mostly
    decimal strings, because they can exceed the precision of a JSON number.

    Responses are the server's own claims, except for bundles, proofs and checkpoints, which you can verify with the
    network's trust bundle. docs/reference/daily.md in the source distribution explains the files under /daily.

    Without a quorum, the site answers from the last certified block that it has. Every response that was read from the
    ledger has the header Lacre-As-Of, with the same time as the field as_of. Check it before you take a response as
    today's.
servers:
  - url: ..
security: []
paths:
  /api/openapi.yaml:
    get:
      operationId: getOpenAPI
      summary: This document
      responses:
        "200":
          description: OK
          content:
            application/yaml: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/ledger:
    get:
      operationId: getLedger
      summary: Whether all replicas have the same ledger
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Ledger"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/events:
    get:
      operationId: listEvents
      summary: The newest 100 security events
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Events"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/canaries:
    get:
      operationId: listCanaries
      summary: The newest 50 secret tests of the endorsers
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Canaries"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/computed:
    get:
      operationId: getComputed
      summary: Measurements computed by each organisation in the newest seven days
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/ComputedDays"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/trust:
    get:
      operationId: getTrust
      summary: The trust bundle
      description: Compare its digest with one from an independent source before you rely on it.
      responses:
        "200":
          description: OK
          content:
            text/plain: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/modules/{digest}:
    get:
      operationId: getModule
      summary: An approved module
      description: >-
        Check the file's SHA-256 before you use it. The status is 403 if the module's newest approval withholds it, and
        503 if no endorser supplies it.
      parameters:
        - $ref: "#/components/parameters/digest"
      responses:
        "200":
          description: OK
          content:
            application/wasm: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/checkpoint:
    get:
      operationId: getCheckpoint
      summary: The newest certified checkpoint
      responses:
        "200":
          description: OK
          content:
            text/plain: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/meters:
    get:
      operationId: listMeters
      summary: Search the meters
      parameters:
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/light"
        - $ref: "#/components/parameters/page"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Meters"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/meters/{id}:
    get:
      operationId: getMeter
      summary: A meter's status and history
      parameters:
        - $ref: "#/components/parameters/id"
        - $ref: "#/components/parameters/at"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/until"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/MeterPage"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/meters/{id}/days:
    get:
      operationId: getMeterDays
      summary: A meter's newest 31 days
      parameters:
        - $ref: "#/components/parameters/id"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/MeterDays"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/sites:
    get:
      operationId: listSites
      summary: Search the sites
      parameters:
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/page"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Sites"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/instruments:
    get:
      operationId: listInstruments
      summary: The names of the approved modules
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Instruments"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/days/{day}/challenged:
    get:
      operationId: listChallenged
      summary: A day's contested and corrected times of capture
      description: >-
        Unlike the daily files, this includes statements that were recorded after the day became final. It judges times
        and not records, so it omits canaries, and lists a session under the contested time and not under its import.
      parameters:
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Challenged"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/trends:
    get:
      operationId: getTrends
      summary: A meter or a site over several weeks
      description: Give exactly one of meter and site. Every figure is copied from a meter's daily file.
      parameters:
        - $ref: "#/components/parameters/meter"
        - $ref: "#/components/parameters/site"
        - $ref: "#/components/parameters/weeks"
        - $ref: "#/components/parameters/lastDay"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Trends"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/trends/days.csv:
    get:
      operationId: getTrendDays
      summary: The same as CSV with one row for each meter and day
      description: >-
        The columns are site, lane, meter, day, provisional, measured, refused, unit, p05, p25, p50, p75, p95,
        estimated, p05_from to p95_from, and p05_until to p95_until. They follow the schemas Quantiles and
        QuantileRanges. The column estimated is true for a day of version 1, whose percentiles are estimates. A
        site with more than 16 meters is refused with TOO_LARGE.
      parameters:
        - $ref: "#/components/parameters/meter"
        - $ref: "#/components/parameters/site"
        - $ref: "#/components/parameters/weeks"
        - $ref: "#/components/parameters/lastDay"
      responses:
        "200":
          description: OK
          content:
            text/csv: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/trends/hours.csv:
    get:
      operationId: getTrendHours
      summary: The same as CSV with one row for each meter and hour
      description: >-
        The columns are site, lane, meter, day, provisional, hour_utc, measured and refused. A site with more than 16
        meters is refused with TOO_LARGE.
      parameters:
        - $ref: "#/components/parameters/meter"
        - $ref: "#/components/parameters/site"
        - $ref: "#/components/parameters/weeks"
        - $ref: "#/components/parameters/lastDay"
      responses:
        "200":
          description: OK
          content:
            text/csv: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/bundle:
    post:
      operationId: getBundle
      summary: The bundle of the measurement on a notice
      description: "The response is JSON if register is true, and otherwise the bundle itself."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/BundleRequest"}}}
      responses:
        "200":
          description: OK
          content:
            application/octet-stream: {}
            application/json: {schema: {$ref: "#/components/schemas/BundleFiles"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/current:
    post:
      operationId: proveCurrent
      summary: The proof of how today's ledger begins
      description: >-
        A size that the ledger has not reached gets no prefix. For a code, files has the measurement's newest bundle
        without the raw vector. It is absent if the code finds nothing, or if no replica supplies an up-to-date bundle.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/CurrentRequest"}}}
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Current"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /api/station:
    post:
      operationId: proveStation
      summary: A register proof of the meters that have a charging station's key
      description: It needs record version 5 or later.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StationRequest"}}}
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/StationProof"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/index.json:
    get:
      operationId: getDailyIndex
      summary: The available days
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyIndex"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/months/{month}.json:
    get:
      operationId: getMonth
      summary: The totals of a month's final days
      parameters:
        - $ref: "#/components/parameters/month"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyMonth"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/{folder}/{day}/summary.json:
    get:
      operationId: getSummary
      summary: A day of all meters
      parameters:
        - $ref: "#/components/parameters/folder"
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailySummary"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/{folder}/{day}/outliers.json:
    get:
      operationId: getOutliers
      summary: A day's outliers
      parameters:
        - $ref: "#/components/parameters/folder"
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyOutliers"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/{folder}/{day}/meters/{id}.json:
    get:
      operationId: getMeterDay
      summary: A day of one meter
      parameters:
        - $ref: "#/components/parameters/folder"
        - $ref: "#/components/parameters/day"
        - $ref: "#/components/parameters/id"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyMeter"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/assessments/{day}.json:
    get:
      operationId: getAssessments
      summary: A final day's canaries, and its contested and corrected measurements
      description: A day that an earlier release wrote may lack this file.
      parameters:
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyAssessments"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/provisional/{day}/assessments.json:
    get:
      operationId: getProvisionalAssessments
      summary: A provisional day's canaries, and its contested and corrected measurements
      parameters:
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyAssessments"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/inspections/{day}.json:
    get:
      operationId: getInspections
      summary: "A final day's flagged lanes, parameter changes and corrections"
      description: A day that an earlier release wrote may lack this file.
      parameters:
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyInspections"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/provisional/{day}/inspections.json:
    get:
      operationId: getProvisionalInspections
      summary: "A provisional day's flagged lanes, parameter changes and corrections"
      parameters:
        - $ref: "#/components/parameters/day"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/DailyInspections"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/counterproofs/index.json:
    get:
      operationId: listCounterproofs
      summary: The published counter-proofs
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Counterproofs"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /daily/counterproofs/{file}:
    get:
      operationId: getCounterproof
      summary: One counter-proof
      parameters:
        - $ref: "#/components/parameters/file"
      responses:
        "200":
          description: OK
          content:
            application/json: {schema: {$ref: "#/components/schemas/Counterproof"}}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
  /timestamps/{name}:
    get:
      operationId: getTimestampFile
      summary: A file of the ledger's time stamps
      description: The site does not verify these files. docs/formats.md specifies them under "Time stamps".
      parameters:
        - $ref: "#/components/parameters/name"
      responses:
        "200":
          description: OK
          content:
            text/plain: {}
            application/timestamp-reply: {}
        "429": {$ref: "#/components/responses/TooManyRequests"}
        default: {$ref: "#/components/responses/Error"}
components:
  parameters:
    digest:
      name: digest
      in: path
      required: true
      description: The module's SHA-256, in lower-case hexadecimal.
      schema: {type: string}
    name:
      name: name
      in: path
      required: true
      schema: {type: string}
      description: index, retirements, a statement such as 000012.txt, or a response such as 000012-1.tsr.
    id:
      name: id
      in: path
      required: true
      schema: {type: string}
      description: The meter's id.
    day:
      name: day
      in: path
      required: true
      schema: {type: string, format: date}
      description: A UTC day.
    month:
      name: month
      in: path
      required: true
      schema: {type: string}
      description: "A month, such as 2026-12."
    folder:
      name: folder
      in: path
      required: true
      schema: {type: string, enum: [days, provisional]}
      description: Use provisional for a day that the index lists as such.
    file:
      name: file
      in: path
      required: true
      schema: {type: string}
      description: A file name from the list of counter-proofs.
    q:
      name: q
      in: query
      schema: {type: string}
      description: "Words that must all occur in the id, instrument, seal or site. At most 200 bytes."
    light:
      name: light
      in: query
      schema: {$ref: "#/components/schemas/Light"}
      description: Lists only the meters with this status.
    page:
      name: page
      in: query
      schema: {type: integer, minimum: 1, default: 1}
      description: A page has 50 rows.
    at:
      name: at
      in: query
      schema: {type: string, format: date-time}
      description: The capture time to report on. The default is now.
    from:
      name: from
      in: query
      schema: {type: string, format: date-time}
      description: The start of the span that periods covers. It needs until.
    until:
      name: until
      in: query
      schema: {type: string, format: date-time}
      description: "The exclusive end of that span, at most 48 hours after from."
    meter:
      name: meter
      in: query
      schema: {type: string}
      description: A meter's id.
    site:
      name: site
      in: query
      schema: {type: string}
      description: A site's exact name.
    weeks:
      name: weeks
      in: query
      schema: {type: integer, minimum: 1, maximum: 12, default: 4}
      description: The length of the period.
    lastDay:
      name: until
      in: query
      schema: {type: string, format: date}
      description: The last day of the period. The default is the newest available day.
  responses:
    Error:
      description: >-
        400 for an invalid request, 403 for restricted data, 404 for something that does not exist, and 503 if the
        ledger or the daily files cannot be read at the moment.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    TooManyRequests:
      description: There are too many concurrent requests. Retry-After gives the seconds to wait.
      content: {text/plain: {}}
  schemas:
    Light:
      type: string
      enum: [good, doubt, bad]
      description: >-
        A measurement taken now is valid (good), is valid but the meter needs attention (doubt), or is invalid (bad).
    Standing: {type: string, enum: [in service, barred, decommissioned, suspended, out of verification]}
    Outcome:
      type: string
      enum: [forged, uncheckable, refused, late, canary, contested, corrected, unknown, unchallenged]
    Error:
      type: object
      required: [reason, detail]
      properties:
        reason: {type: string, description: A code from docs/reference/errors.md. It can be empty with status 503.}
        detail: {type: string}
    Ledger:
      type: object
      required: [network, network_id, trust_digest, quorum, ordering, verdict, replicas, cosigners, witnesses]
      properties:
        network: {type: string}
        network_id: {type: string}
        trust_digest: {type: string}
        quorum: {type: integer}
        ordering: {type: string, enum: [raft, bft]}
        verdict:
          type: string
          enum: [same, silent, different, unknown]
          description: >-
            With same or silent, a quorum of replicas answered with the same ledger; with silent, another did not
            answer. With unknown, no replica differs, but fewer than a quorum answered.
        compared: {$ref: "#/components/schemas/Tree"}
        replicas: {type: array, items: {$ref: "#/components/schemas/Replica"}}
        cosigners: {type: array, items: {$ref: "#/components/schemas/Cosigner"}}
        witnesses: {type: array, items: {$ref: "#/components/schemas/Witness"}}
        timestamp: {$ref: "#/components/schemas/Timestamp"}
    Timestamp:
      type: object
      description: The newest time stamp according to the feeder's index. The site does not verify it.
      required: [file, tree_size, time]
      properties:
        file: {type: string, description: The name of the statement under /timestamps.}
        tree_size: {type: string}
        time: {type: string, format: date-time}
    Tree:
      type: object
      required: [tree_size, root_hash]
      properties:
        tree_size: {type: string}
        root_hash: {type: string, contentEncoding: base64}
    Replica:
      type: object
      required: [node_id, organisation, state]
      properties:
        node_id: {type: string}
        organisation: {type: string}
        state: {type: string, enum: [same, silent, different, not asked]}
        tree_size: {type: string}
        root_hash: {type: string, contentEncoding: base64}
        time: {type: string, format: date-time}
        cosigners: {type: integer}
    Cosigner:
      type: object
      required: [node_id, time]
      properties:
        node_id: {type: string}
        time: {type: string, format: date-time}
    Witness:
      type: object
      required: [name, tree_size, time]
      properties:
        name: {type: string}
        tree_size: {type: string}
        time: {type: string, format: date-time}
    AsOf:
      type: string
      format: date-time
      description: The latest time at which a quorum certified that the ledger had no newer block than the one read.
    Events:
      type: object
      required: [total, more, kinds, newest, as_of]
      properties:
        as_of: {$ref: "#/components/schemas/AsOf"}
        total: {type: integer}
        more: {type: boolean, description: "Not all events were read, so the newest may be missing."}
        kinds: {type: object, additionalProperties: {type: integer}}
        newest: {type: array, items: {$ref: "#/components/schemas/Event"}}
    Event:
      type: object
      required: [index, kind, subject, detail, reporter, organisation, block_time]
      properties:
        index: {type: string}
        kind: {type: string}
        subject: {type: string}
        counter: {type: string}
        detail: {type: string}
        reporter: {type: string}
        organisation: {type: string}
        block_time: {type: string, format: date-time}
    Canaries:
      type: object
      required: [total, canaries, as_of]
      properties:
        as_of: {$ref: "#/components/schemas/AsOf"}
        total: {type: integer}
        canaries: {type: array, items: {$ref: "#/components/schemas/Canary"}}
    Canary:
      type: object
      required: [canary_id, notified_body, index, state, issued_at]
      properties:
        canary_id: {type: string}
        notified_body: {type: string}
        index: {type: string}
        state: {type: string, enum: [open, overdue, match, mismatch]}
        issued_at: {type: string, format: date-time}
        vectors: {type: integer}
        failed: {type: integer}
    ComputedDays:
      type: object
      required: [computed]
      properties:
        from: {type: string, format: date-time}
        until: {type: string, format: date-time, description: The start of the last day.}
        computed: {type: array, items: {$ref: "#/components/schemas/Computed"}}
    Computed:
      type: object
      required: [organisation, measurements]
      properties:
        organisation: {type: string}
        measurements: {type: integer}
    Meters:
      type: object
      required: [registered, found, page, pages, as_of, lights, meters]
      properties:
        registered: {type: integer}
        found: {type: integer}
        page: {type: integer}
        pages: {type: integer}
        as_of: {$ref: "#/components/schemas/AsOf"}
        lights:
          type: object
          additionalProperties: {type: integer}
          description: The number of matching meters with each light.
        meters: {type: array, items: {$ref: "#/components/schemas/MeterRow"}}
    MeterRow:
      type: object
      required: [meter, light, standing, instrument, module_standing]
      properties:
        meter: {type: string}
        light: {$ref: "#/components/schemas/Light"}
        doubted: {type: boolean, description: A notified body doubts the measurements.}
        corrected: {type: boolean, description: The parameters in force were wrong and are shown as corrected.}
        ends_soon: {type: boolean, description: The verification expires within 30 days.}
        stands_out: {type: string, format: date, description: A recent day on which the statistics flag the meter.}
        standing: {$ref: "#/components/schemas/Standing"}
        site: {$ref: "#/components/schemas/Place"}
        hidden: {type: boolean, description: The meter may be in a private home.}
        instrument: {type: string}
        module_standing: {type: string, enum: [in force, withdrawn, not yet valid, expired, superseded, suspended]}
        verified_until: {type: string, format: date-time}
        captured: {type: string, format: date-time, description: The newest measurement.}
        alive: {type: string, format: date-time, description: The newest measurement or heartbeat.}
    Place:
      type: object
      required: [name]
      properties:
        name: {type: string}
        lane: {type: integer}
        latitude: {type: number}
        longitude: {type: number}
    MeterPage:
      type: object
      required: [meter, light, standing, instrument, module_standing, at, as_of, seal, model, type_approval,
        parameters, module, newest_counter, missing, statements, periods]
      properties:
        meter: {type: string}
        light: {$ref: "#/components/schemas/Light"}
        doubted: {type: boolean, description: A notified body doubts the measurements.}
        corrected: {type: boolean, description: The parameters in force were wrong and are shown as corrected.}
        ends_soon: {type: boolean, description: The verification expires within 30 days.}
        stands_out: {type: string, format: date, description: A recent day on which the statistics flag the meter.}
        standing: {$ref: "#/components/schemas/Standing"}
        site: {$ref: "#/components/schemas/Place"}
        hidden: {type: boolean, description: The meter may be in a private home.}
        instrument: {type: string}
        module_standing: {type: string, enum: [in force, withdrawn, not yet valid, expired, superseded, suspended]}
        verified_until: {type: string, format: date-time}
        captured: {type: string, format: date-time, description: The newest measurement.}
        alive: {type: string, format: date-time, description: The newest measurement or heartbeat.}
        at: {type: string, format: date-time}
        as_of: {$ref: "#/components/schemas/AsOf"}
        certificate: {type: string}
        seal: {type: string}
        model: {type: string}
        type_approval: {type: string}
        responsible_body:
          type: string
          description: The notified body now responsible. Omitted if there is none, or if it is the network's only body.
        parameters: {type: array, items: {$ref: "#/components/schemas/Parameter"}}
        module: {$ref: "#/components/schemas/ApprovedModule"}
        newest_counter: {type: string}
        missing: {type: array, items: {$ref: "#/components/schemas/MissingCounters"}}
        statements: {type: array, items: {$ref: "#/components/schemas/Statement"}}
        periods: {type: array, items: {$ref: "#/components/schemas/Period"}}
    Parameter:
      type: object
      required: [name, text]
      properties:
        name: {type: string}
        text: {type: string, description: The value with its unit.}
    ApprovedModule:
      type: object
      required: [name, version, digest, manufacturer, notified_body, from, until]
      properties:
        name: {type: string}
        version: {type: string}
        digest: {type: string}
        manufacturer: {type: string}
        notified_body: {type: string}
        from: {type: string}
        until: {type: string}
    MissingCounters:
      type: object
      required: [first, last]
      properties:
        first: {type: string}
        last: {type: string}
    Statement:
      type: object
      required: [index, recorded, digest, kind, signers]
      properties:
        index: {type: string}
        recorded: {type: string, format: date-time}
        digest: {type: string}
        kind: {type: string, description: "Such as registration, parameters, correction or seal_broken."}
        last_intact: {type: string, format: date-time}
        signers: {type: array, items: {$ref: "#/components/schemas/Signer"}}
        effective: {type: string, format: date-time}
        until: {type: string, format: date-time}
        reason: {type: string}
        certificate: {type: string}
        first_counter: {type: string}
        changes: {type: array, items: {$ref: "#/components/schemas/Change"}}
        corrects: {type: string}
        corrected_by: {type: string}
    Signer:
      type: object
      required: [key]
      properties:
        notified_body: {type: string}
        surveillance_authority: {type: string, description: "The authority that suspended, if it still has this key."}
        organisation: {type: string, description: The organisation whose root key lifted a doubt.}
        key: {type: string}
    Change:
      type: object
      required: [what, to]
      properties:
        what: {type: string, enum: [site, laneNumber, coordinates, seal, module, rate, table, parameter]}
        name: {type: string}
        from: {type: string}
        to: {type: string}
    Period:
      type: object
      required: [from, until]
      properties:
        from: {type: string, format: date-time}
        until: {type: string, format: date-time, description: Exclusive.}
        assessment:
          $ref: "#/components/schemas/Assessment"
          description: Absent if the ledger accepts no measurement from this period.
        standing: {$ref: "#/components/schemas/Standing"}
    Assessment:
      type: object
      required: [outcome, headline, use, show]
      properties:
        outcome: {$ref: "#/components/schemas/Outcome"}
        also: {type: array, items: {$ref: "#/components/schemas/Outcome"}}
        headline: {type: string}
        use: {type: string, enum: [none, certified, recalculated]}
        show: {type: string, enum: [none, certified, recalculated]}
        problem: {type: string}
        refusal: {type: string}
        objections: {type: array, items: {$ref: "#/components/schemas/Objection"}}
        asOf: {type: string, format: date-time}
        caveats: {type: array, items: {type: string}}
        missing: {type: array, items: {type: string}, description: Set only by a verifier of files; absent here.}
    Objection:
      type: object
      required: [id, text, record]
      properties:
        id: {type: string}
        text: {type: string}
        of: {type: string}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        stated: {type: string, format: date-time}
        recorded: {type: string, format: date-time}
        record: {type: integer}
        why: {type: string}
        sameValue: {type: boolean}
    MeterDays:
      type: object
      required: [published, days]
      properties:
        published: {type: boolean, description: False if this site has no daily files.}
        days: {type: array, items: {$ref: "#/components/schemas/MeterDay"}}
    MeterDay:
      type: object
      required: [day, meter, standing, measured, refused, late, missing, silent_minutes, disagreements]
      properties:
        day: {type: string, format: date}
        provisional: {type: boolean}
        meter: {type: string}
        site: {type: string}
        instrument: {type: string}
        standing: {$ref: "#/components/schemas/Standing"}
        measured: {type: integer, description: Measurements with a value.}
        refused: {type: integer}
        late: {type: integer, description: Delivered after the deadline.}
        first_counter: {type: integer}
        last_counter: {type: integer}
        missing: {type: integer}
        silent_minutes: {type: integer, description: The longest time without a measurement or heartbeat.}
        disagreements: {type: integer}
        odd: {type: array, items: {$ref: "#/components/schemas/Dissent"}}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
        unit: {type: string}
        hidden: {type: boolean, description: The site and the values are private.}
    Sites:
      type: object
      required: [found, page, pages, as_of, sites, points, hidden]
      properties:
        found: {type: integer}
        page: {type: integer}
        pages: {type: integer}
        as_of: {$ref: "#/components/schemas/AsOf"}
        sites: {type: array, items: {$ref: "#/components/schemas/Site"}}
        points:
          type: array
          items: {type: array, items: {}, minItems: 5, maxItems: 5}
          description: "Each is latitude, longitude, light, site name and a meter's id. At most 5,000."
        hidden: {type: integer, description: The number of meters without a public site.}
    Site:
      type: object
      required: [name, light, meters]
      properties:
        name: {type: string}
        lane: {type: integer}
        latitude: {type: number}
        longitude: {type: number}
        light: {$ref: "#/components/schemas/Light", description: The worst of its meters.}
        meters: {type: array, items: {$ref: "#/components/schemas/SiteMeter"}}
    SiteMeter:
      type: object
      required: [light, meter, standing, instrument]
      properties:
        light: {$ref: "#/components/schemas/Light"}
        doubted: {type: boolean, description: A notified body doubts the measurements.}
        corrected: {type: boolean, description: The parameters in force were wrong and are shown as corrected.}
        ends_soon: {type: boolean, description: The verification expires within 30 days.}
        stands_out: {type: string, format: date, description: A recent day on which the statistics flag the meter.}
        meter: {type: string}
        lane: {type: integer}
        standing: {$ref: "#/components/schemas/Standing"}
        instrument: {type: string}
    Challenged:
      type: object
      required: [meters, unexamined, as_of]
      properties:
        as_of: {$ref: "#/components/schemas/AsOf"}
        meters: {type: array, items: {$ref: "#/components/schemas/ChallengedMeter"}}
        unexamined: {type: array, items: {type: string}, description: Meters beyond the first 25 that may be affected.}
    ChallengedMeter:
      type: object
      required: [meter, periods]
      properties:
        meter: {type: string}
        periods: {type: array, items: {$ref: "#/components/schemas/Period"}}
    Trends:
      type: object
      required: [from, until, meters, omitted]
      properties:
        site: {type: string}
        from: {type: string, format: date}
        until: {type: string, format: date, description: Inclusive.}
        available: {$ref: "#/components/schemas/DaySpan", description: Absent if this site has no daily files.}
        meters: {type: array, items: {$ref: "#/components/schemas/MeterTrend"}}
        omitted: {type: integer, description: The number of the site's meters beyond the first 16.}
    MeterTrend:
      type: object
      required: [meter, instrument, days]
      properties:
        meter: {type: string}
        lane: {type: integer, description: The meter's current lane.}
        instrument: {type: string}
        hidden: {type: boolean, description: The site and the values are private.}
        days:
          type: array
          items: {$ref: "#/components/schemas/TrendDay"}
          description: A day without a file is absent.
    TrendDay:
      type: object
      required: [day, measured, refused, measured_by_hour, refused_by_hour]
      properties:
        day: {type: string, format: date}
        provisional: {type: boolean}
        measured: {type: integer}
        refused: {type: integer}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
        unit: {type: string}
        measured_by_hour: {type: array, items: {type: integer}, minItems: 24, maxItems: 24}
        refused_by_hour: {type: array, items: {type: integer}, minItems: 24, maxItems: 24}
    BundleRequest:
      type: object
      required: [code]
      properties:
        code: {type: string, description: The code on the notice.}
        register: {type: boolean, description: Also return the companion files.}
    BundleFiles:
      type: object
      required: [bundle]
      properties:
        bundle: {type: string, contentEncoding: base64}
        register: {type: string, contentEncoding: base64}
        table: {type: string, contentEncoding: base64, description: Only if a correction names another national table.}
        equivocations: {$ref: "#/components/schemas/Equivocations"}
    CurrentRequest:
      type: object
      required: [sizes]
      properties:
        sizes: {type: array, items: {type: integer}, description: One or two tree sizes.}
        code: {type: string, description: "A notice code, to get today's statements about its measurement."}
    Current:
      type: object
      required: [certificate, prefixes]
      properties:
        certificate: {type: string, contentEncoding: base64}
        prefixes: {type: array, items: {$ref: "#/components/schemas/Prefix"}}
        files: {$ref: "#/components/schemas/BundleFiles"}
    Equivocations:
      type: object
      description: The proofs that the meter's key signed a counter twice, in the order of the ledger.
      properties:
        list: {type: array, items: {$ref: "#/components/schemas/Equivocation"}}
        unproven: {type: boolean, description: "The server has only a replica's word for the list."}
    Equivocation:
      type: object
      required: [record, blockTimeUnixNano, counter]
      properties:
        record: {type: integer}
        blockTimeUnixNano: {type: integer}
        counter: {type: integer}
    Prefix:
      type: object
      required: [size, root]
      properties:
        size: {type: integer}
        root: {type: string, description: "The root of the ledger's first records, in hexadecimal."}
        proof: {type: array, items: {type: string}, description: "The consistency proof, in hexadecimal."}
    StationRequest:
      type: object
      required: [key]
      properties:
        key: {type: string, description: "The digest of the station's key, in hexadecimal."}
    StationProof:
      type: object
      required: [certificate, header, register]
      properties:
        certificate: {type: string, contentEncoding: base64}
        header: {type: string, contentEncoding: base64}
        register: {type: string, contentEncoding: base64}
    DaySpan:
      type: object
      required: [first, last]
      properties:
        first: {type: string, format: date}
        last: {type: string, format: date}
    Checkpoint:
      type: object
      required: [height, size, root, block_time]
      properties:
        height: {type: integer}
        size: {type: integer}
        root: {type: string}
        block_time: {type: string, format: date-time}
    Quantiles:
      type: object
      description: >-
        The field quantiles has the percentiles, each rounded down to the edge of its bin. It is absent if one of them
        is in a merged bin. If it comes without quantile_ranges, it is from a file of version 1, and has estimates.
      required: [p05, p25, p50, p75, p95]
      properties:
        p05: {type: string}
        p25: {type: string}
        p50: {type: string}
        p75: {type: string}
        p95: {type: string}
    QuantileRanges:
      type: object
      description: >-
        Each percentile is at least from, and less than until. The estimate assumes that the values are spread evenly
        over that range.
      required: [from, until, estimate]
      properties:
        from: {$ref: "#/components/schemas/Quantiles"}
        until: {$ref: "#/components/schemas/Quantiles"}
        estimate: {$ref: "#/components/schemas/Quantiles"}
    Histogram:
      type: object
      required: [name, unit, count, edges, counts]
      properties:
        name: {type: string}
        unit: {type: string}
        count: {type: integer}
        width: {type: string}
        edges: {type: array, items: {type: string}}
        counts:
          type: array
          items: {type: integer}
          description: >-
            Count i is for the values from edge i up to edge i+1. No count is from 1 to 4. In a summary of version 1,
            the counts are estimates.
    Refusal:
      type: object
      required: [code, name, count]
      properties:
        code: {type: integer}
        name: {type: string}
        count: {type: integer}
    Dissent:
      type: object
      required: [organisation, reports]
      properties:
        organisation: {type: string}
        reports: {type: integer}
    Totals:
      type: object
      required: [meters, measuring, measured, refused, late, missing, after_close]
      properties:
        meters: {type: integer}
        measuring: {type: integer, description: The meters with at least one measurement.}
        measured: {type: integer}
        refused: {type: integer}
        late: {type: integer}
        missing: {type: integer}
        after_close: {type: integer, description: Measurements recorded on this day for days that were already final.}
    DailyIndex:
      type: object
      required: [format, spans]
      properties:
        format: {type: string}
        network: {type: string}
        origin: {type: string}
        spans: {type: array, items: {$ref: "#/components/schemas/DaySpan"}, description: The final days.}
        provisional: {type: array, items: {type: string, format: date}}
    DailyMonth:
      type: object
      required: [format, network, month, days]
      properties:
        format: {type: string}
        network: {type: string}
        month: {type: string}
        days: {type: array, items: {$ref: "#/components/schemas/DayTotal"}}
    DayTotal:
      type: object
      required: [day, meters, measuring, measured, refused, late, missing, after_close, outliers]
      properties:
        day: {type: string, format: date}
        meters: {type: integer}
        measuring: {type: integer, description: The meters with at least one measurement.}
        measured: {type: integer}
        refused: {type: integer}
        late: {type: integer}
        missing: {type: integer}
        after_close: {type: integer, description: Measurements recorded on this day for days that were already final.}
        outliers: {type: integer}
    DailySummary:
      type: object
      required: [format, network, day, checkpoint, totals, computed, instruments, meters]
      properties:
        format: {type: string}
        network: {type: string, description: The digest of the genesis configuration.}
        day: {type: string, format: date}
        provisional: {type: boolean, description: The figures can still change.}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        totals: {$ref: "#/components/schemas/Totals"}
        computed: {type: array, items: {$ref: "#/components/schemas/Computed"}}
        instruments: {type: array, items: {$ref: "#/components/schemas/Instrument"}}
        meters: {type: array, items: {$ref: "#/components/schemas/DailyRow"}}
        objections: {type: array, items: {$ref: "#/components/schemas/DailyObjection"}}
    Instruments:
      type: object
      required: [built_in]
      properties:
        built_in:
          type: object
          description: >-
            For each name, whether all modules of that name have the parameters and the measured value of the built-in
            instrument with the same name.
          additionalProperties: {type: boolean}
    Instrument:
      type: object
      required: [name, totals, refusals]
      properties:
        name: {type: string}
        totals: {$ref: "#/components/schemas/Totals"}
        refusals: {type: array, items: {$ref: "#/components/schemas/Refusal"}}
        values: {$ref: "#/components/schemas/Histogram"}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
    DailyRow:
      type: object
      required: [meter, standing, measured, refused, late, missing, silent_minutes, disagreements]
      properties:
        meter: {type: string}
        site: {type: string}
        instrument: {type: string}
        standing: {$ref: "#/components/schemas/Standing"}
        measured: {type: integer, description: Measurements with a value.}
        refused: {type: integer}
        late: {type: integer, description: Delivered after the deadline.}
        first_counter: {type: integer}
        last_counter: {type: integer}
        missing: {type: integer}
        silent_minutes: {type: integer, description: The longest time without a measurement or heartbeat.}
        disagreements: {type: integer}
        odd: {type: array, items: {$ref: "#/components/schemas/Dissent"}}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
        unit: {type: string}
        hidden: {type: boolean, description: The site and the values are private.}
    DailyObjection:
      type: object
      required: [kind, from]
      properties:
        kind: {type: string}
        meter: {type: string}
        site: {type: string}
        instrument: {type: string}
        version: {type: string}
        module: {type: string}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        by: {type: array, items: {type: string}}
        record: {type: integer}
        why: {type: string}
    DailyMeter:
      type: object
      required: [format, network, day, checkpoint, meter, standing, measured, refused, late, missing, silent_minutes,
        disagreements, modules, refusals, hours, missing_counters, gaps, computed]
      properties:
        format: {type: string}
        network: {type: string, description: The digest of the genesis configuration.}
        day: {type: string, format: date}
        provisional: {type: boolean, description: The figures can still change.}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        meter: {type: string}
        site: {type: string}
        instrument: {type: string}
        standing: {$ref: "#/components/schemas/Standing"}
        measured: {type: integer, description: Measurements with a value.}
        refused: {type: integer}
        late: {type: integer, description: Delivered after the deadline.}
        first_counter: {type: integer}
        last_counter: {type: integer}
        missing: {type: integer}
        silent_minutes: {type: integer, description: The longest time without a measurement or heartbeat.}
        disagreements: {type: integer}
        odd: {type: array, items: {$ref: "#/components/schemas/Dissent"}}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
        unit: {type: string}
        hidden: {type: boolean, description: The site and the values are private.}
        model: {type: string}
        modules: {type: array, items: {$ref: "#/components/schemas/ModuleCount"}}
        refusals: {type: array, items: {$ref: "#/components/schemas/Refusal"}}
        values: {$ref: "#/components/schemas/Histogram"}
        hours:
          type: array
          items: {$ref: "#/components/schemas/Hour"}
          description: One for each hour of the UTC day.
        missing_counters: {type: array, items: {$ref: "#/components/schemas/CounterSpan"}}
        gaps: {type: array, items: {$ref: "#/components/schemas/Gap"}}
        computed: {type: array, items: {$ref: "#/components/schemas/Computed"}}
    ModuleCount:
      type: object
      required: [name, version, digest, measurements]
      properties:
        name: {type: string}
        version: {type: string}
        digest: {type: string}
        measurements: {type: integer}
    Hour:
      type: object
      required: [measured, refused]
      properties:
        measured: {type: integer}
        refused: {type: integer}
    CounterSpan:
      type: object
      required: [first, last]
      properties:
        first: {type: integer}
        last: {type: integer}
    Gap:
      type: object
      required: [from, until, silent_minutes]
      properties:
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        silent_minutes: {type: integer}
    DailyOutliers:
      type: object
      required: [format, network, day, checkpoint, compared, outliers]
      properties:
        format: {type: string}
        network: {type: string, description: The digest of the genesis configuration.}
        day: {type: string, format: date}
        provisional: {type: boolean, description: The figures can still change.}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        compared: {type: array, items: {$ref: "#/components/schemas/DaySpan"}}
        outliers: {type: array, items: {$ref: "#/components/schemas/Outlier"}}
    DailyInspections:
      type: object
      required: [format, network, day, checkpoint, compared, flags]
      properties:
        format: {type: string}
        network: {type: string, description: The digest of the genesis configuration.}
        day: {type: string, format: date}
        provisional: {type: boolean, description: The figures can still change.}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        compared: {type: array, items: {$ref: "#/components/schemas/DaySpan"}}
        flags: {type: array, items: {$ref: "#/components/schemas/Outlier"}}
    Outlier:
      type: object
      required: [kind, what, innocent, figures]
      properties:
        kind: {type: string}
        meter: {type: string}
        site: {type: string}
        instrument: {type: string}
        organisation: {type: string}
        what: {type: string, description: "A reason to inspect, in English. It is not a finding."}
        innocent: {type: string, description: A possible innocent explanation.}
        figures: {type: object, additionalProperties: {type: string}}
    DailyAssessments:
      type: object
      required: [format, network, day, checkpoint, ranges]
      properties:
        format: {type: string}
        network: {type: string, description: The digest of the genesis configuration.}
        day: {type: string, format: date}
        provisional: {type: boolean, description: The figures can still change.}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        ranges: {type: array, items: {$ref: "#/components/schemas/AssessedRange"}}
        equivocations:
          type: array
          description: Proofs that may contest values of the day. The ranges do not show those values.
          items: {$ref: "#/components/schemas/DailyEquivocation"}
    DailyEquivocation:
      type: object
      required: [meter, counter, record]
      properties:
        meter: {type: string}
        counter: {type: integer}
        record: {type: integer, description: The index of the security event in the log.}
    AssessedRange:
      type: object
      required: [meter, from, until, outcome, reasons]
      properties:
        meter: {type: string}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        outcome: {type: string, enum: [canary, contested, corrected]}
        reasons: {type: array, items: {$ref: "#/components/schemas/Reason"}}
    Reason:
      type: object
      required: [id, record]
      properties:
        id: {type: string}
        record: {type: integer}
    Counterproofs:
      type: object
      required: [format, reports]
      properties:
        format: {type: string}
        reports: {type: array, items: {$ref: "#/components/schemas/CounterproofEntry"}}
    CounterproofEntry:
      type: object
      required: [file, module, time, compared, otherwise]
      properties:
        file: {type: string}
        publisher: {type: string}
        module: {$ref: "#/components/schemas/Module"}
        time: {type: string, format: date-time}
        compared: {type: integer}
        otherwise: {type: integer}
    Module:
      type: object
      required: [name, version, digest]
      properties:
        name: {type: string}
        version: {type: string}
        digest: {type: string}
    Counterproof:
      type: object
      required: [format, network, checkpoint, module, recorded, compared, same, differ, beyond, refused_here,
        refused_there, expired, other, reasons, cases]
      properties:
        format: {type: string}
        publisher: {type: string}
        network: {type: string}
        checkpoint: {$ref: "#/components/schemas/Checkpoint"}
        module: {$ref: "#/components/schemas/Module"}
        recorded: {type: array, items: {$ref: "#/components/schemas/Module"}}
        meter: {type: string}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        compared: {type: integer}
        same: {type: integer}
        differ: {type: integer}
        beyond: {type: integer}
        refused_here: {type: integer}
        refused_there: {type: integer}
        expired: {type: integer}
        other: {type: integer}
        reasons: {type: array, items: {$ref: "#/components/schemas/Refusal"}}
        differences: {$ref: "#/components/schemas/Histogram"}
        quantiles: {$ref: "#/components/schemas/Quantiles"}
        quantile_ranges: {$ref: "#/components/schemas/QuantileRanges"}
        cases: {type: array, items: {$ref: "#/components/schemas/CounterproofCase"}}
    CounterproofCase:
      type: object
      required: [meter, counter, kind]
      properties:
        meter: {type: string}
        counter: {type: integer}
        kind: {type: string}
        difference: {type: string}
        reason: {type: string}
