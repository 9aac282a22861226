// Generates the JSON Schema of `x-tsswarm` for editors from the field table. It applies to a whole stack file and allows all other keys.

import {
  EXTENSION,
  EXTENSION_SETTINGS,
  NETWORK_ADDRESSES,
  AUTOSCALE,
  SECRET_ENV,
  PER_NODE_VOLUMES,
  SHARED_STORAGE,
  SHARED_VOLUMES,
  SINGLE_COPY_VOLUMES,
} from "../../../deploy/docker/compose/schema/x-tsswarm.ts";
import type { TypedRow } from "../../../proto/fields/table.ts";
import { type TypeName, rangeOf, typeOf } from "../../../proto/fields/values.ts";
import { AUTOSCALE_REPLICAS } from "../../../proto/fields/autoscale.ts";
import { HEADERS_MAX } from "../../../proto/model/routes/validate-options.ts";
import { KEEP_MAX, KEEP_RULES } from "../../../proto/model/volume/backup-schedule.ts";

const DURATION = String.raw`(0|((\d+(\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h))+)`;
const VARIABLE = { $ref: "#/definitions/variable" };

const matching = (pattern: string): object => ({ type: "string", pattern: `^(${pattern})$` });

/** For each type that is no enumeration: the alternatives for one value, or for one item of a list. */
const FORMS: Partial<Record<TypeName, (row: TypedRow) => readonly object[]>> = {
  string: () => [{ type: "string" }],
  strings: () => [{ type: "string" }],
  map: () => [matching("[^=].*")],
  boolean: () => [{ type: "boolean" }, matching("true|false")],
  integer: (row) => [
    { type: "integer", minimum: rangeOf(row).min, maximum: rangeOf(row).max },
    matching(String.raw`-?\d+`),
  ],
  ratio: () => [{ type: "number", minimum: 0, maximum: 1 }],
  duration: () => [matching(DURATION), { const: 0 }],
  bytes: () => [{ type: "integer", minimum: 0 }, matching(String.raw`[\d.]+ ?[kmgtpKMGTP]?i?[bB]?`)],
  cpus: () => [{ type: "number", minimum: 0 }, matching(String.raw`[\d.]+`)],
  cron: () => [matching(String.raw`|\s*(@\w+|\S+(\s+\S+){4})\s*`)],
  timeZone: () => [{ type: "string" }],
  affinities: () => [matching(String.raw`service(\.labels\.\S+?)?\s*[=!]=.*`)],
  platforms: () => [matching("[a-z0-9]+(/[a-z0-9_]+)?")],
  disconnectPolicy: () => [{ enum: ["replace", "keep"] }, matching(`replace-after[ =]${DURATION}`)],
  rebalancePolicy: () => [{ enum: ["off", "auto"] }, matching(String.raw`auto=([1-9]\d{0,2}|1000)`)],
};

/** The type whose form each key of `autoscale` has. */
const AUTOSCALE_TYPES: Readonly<Record<string, TypeName>> = {
  min: "integer",
  max: "integer",
  requests: "cpus",
  cpu: "cpus",
  memory: "bytes",
  down_delay: "duration",
  idle: "duration",
};
const NO_COLUMNS = { flag: null, docker: null, compose: null, pretty: null } as const;

function oneOrList(forms: readonly object[]): object {
  return { anyOf: [...forms, { type: "array", items: { anyOf: forms } }] };
}

function settingSchema(row: TypedRow): object {
  const { isList, words } = typeOf(row);
  const forms = words === undefined ? FORMS[row.type]?.(row) : [{ enum: Object.keys(words) }];
  if (forms === undefined) throw new Error(`add the type ${row.type} to FORMS`);
  const description =
    "help" in row ? `${row.help}. The same as ${/--[\w-]+/.exec(row.flag)?.[0] ?? row.flag}.` : undefined;
  return { description, ...(isList === true ? oneOrList([...forms, VARIABLE]) : { anyOf: [...forms, VARIABLE] }) };
}

const words = (...choices: readonly string[]): object => ({ anyOf: [{ enum: choices }, VARIABLE] });

const SWITCH = { anyOf: [{ type: "boolean" }, matching("true|false"), VARIABLE] };
const HEADERS = {
  type: "object",
  maxProperties: HEADERS_MAX,
  additionalProperties: { anyOf: ["string", "number", "boolean", "null"].map((type) => ({ type })) },
};

const ROUTE_FORMS: readonly object[] = [
  matching(String.raw`[^:=,]+:\d+(,.+)?|(.+,)?host=.+|.+,"?redirect=.+`),
  VARIABLE,
  {
    type: "object",
    required: ["hosts"],
    oneOf: ["port", "redirect"].map((key) => ({ properties: { [key]: true }, required: [key] })),
    properties: {
      hosts: oneOrList([{ type: "string" }]),
      path: { anyOf: [matching("/.*"), VARIABLE] },
      port: { anyOf: [{ type: "integer", minimum: 1, maximum: 65_535 }, matching(String.raw`\d+`), VARIABLE] },
      protocol: words("http", "h2c", "https"),
      tls: words("auto", "none", "acme", "internal"),
      cert: { type: "string" },
      key: { type: "string" },
      http: words("auto", "redirect", "allow"),
      sticky: SWITCH,
      allow: oneOrList([matching("[0-9a-fA-F.:/]+"), VARIABLE]),
      drain_timeout: { anyOf: [matching(DURATION), VARIABLE] },
      exact: SWITCH,
      strip_prefix: SWITCH,
      redirect: { anyOf: [matching("(https?:/)?/[^?#]*"), VARIABLE] },
      redirect_status: { anyOf: [{ enum: [301, 302, 303, 307, 308] }, matching("30[12378]"), VARIABLE] },
      basic_auth: { type: "string" },
      forward_auth: { type: "string" },
      forward_auth_headers: oneOrList([{ type: "string" }]),
      request_headers: HEADERS,
      response_headers: HEADERS,
      hsts: { anyOf: [...SWITCH.anyOf, { type: "integer", minimum: 0 }, matching(String.raw`(max-age=)?\d+.*`)] },
      compress: SWITCH,
      also_published: SWITCH,
      rate_limit: { anyOf: [{ type: "integer", minimum: 1 }, matching(String.raw`\d+(/[smh])?`), VARIABLE] },
      body_limit: { anyOf: [{ type: "integer", minimum: 0 }, matching(String.raw`[\d.]+ ?[a-zA-Z]{0,3}`), VARIABLE] },
      error_page: { type: "string" },
    },
    patternProperties: { "^x-": true },
    additionalProperties: false,
  },
];

const COUNT = { anyOf: [{ type: "integer", minimum: 0, maximum: KEEP_MAX }, matching(String.raw`\d+`), VARIABLE] };
const CLOSED = { patternProperties: { "^x-": true }, additionalProperties: false };

const RESTORE_TEST = {
  description: "Restores the newest backup to scratch space on a schedule.",
  type: "object",
  required: ["schedule"],
  properties: {
    schedule: settingSchema({ type: "cron", ...NO_COLUMNS }),
    command: { description: "Checks the restored copy.", ...oneOrList([{ type: "string" }]) },
    timeout: settingSchema({ type: "duration", ...NO_COLUMNS }),
    service: { description: "The service whose image runs the command.", type: "string" },
  },
  ...CLOSED,
};

const BACKUP = {
  type: "object",
  required: ["destination", "schedule"],
  properties: {
    destination: { description: "The name of a backup destination.", type: "string" },
    schedule: settingSchema({ type: "cron", ...NO_COLUMNS }),
    schedule_time_zone: settingSchema({ type: "timeZone", ...NO_COLUMNS }),
    pre_command: { description: "Runs in the volume's task before each backup.", ...oneOrList([{ type: "string" }]) },
    pre_command_service: { description: "The service that runs it, if several write to the volume.", type: "string" },
    pre_command_timeout: settingSchema({ type: "duration", ...NO_COLUMNS }),
    keep: { type: "object", properties: Object.fromEntries(KEEP_RULES.map((rule) => [rule, COUNT])), ...CLOSED },
    test: RESTORE_TEST,
  },
  ...CLOSED,
};

const VOLUME = {
  type: ["object", "null"],
  properties: {
    [EXTENSION]: {
      type: ["object", "null"],
      properties: { backup: { description: "When and where the volume is backed up.", ...oneOrList([BACKUP]) } },
      ...CLOSED,
    },
  },
};

export function xTsswarmSchema(): object {
  const properties = {
    ...Object.fromEntries(EXTENSION_SETTINGS.map(({ name, row }) => [name, settingSchema(row)])),
    routes: {
      description: "Host names whose HTTP and HTTPS requests go to the service. The same as --route.",
      ...oneOrList(ROUTE_FORMS),
    },
    [AUTOSCALE]: {
      description: "Scales the service with the load per task. The same as --autoscale.",
      type: "object",
      properties: Object.fromEntries(
        Object.entries(AUTOSCALE_TYPES).map(([key, type]) => [
          key,
          settingSchema({ type, range: [key === "max" ? 1 : 0, AUTOSCALE_REPLICAS.max], ...NO_COLUMNS }),
        ]),
      ),
      patternProperties: { "^x-": true },
      additionalProperties: false,
    },
    [SHARED_VOLUMES]: {
      description:
        "Volumes or mount paths that several tasks may write to at once. The same as multi-writer in --mount.",
      ...oneOrList([{ type: "string" }]),
    },
    [SINGLE_COPY_VOLUMES]: {
      description: "Volumes or mount paths of which all replicas use one copy. The same as single-copy in --mount.",
      ...oneOrList([{ type: "string" }]),
    },
    [PER_NODE_VOLUMES]: {
      description: "Volumes or mount paths of which each node has its own copy. The same as per-node in --mount.",
      ...oneOrList([{ type: "string" }]),
    },
    [SHARED_STORAGE]: {
      description:
        "Host paths and devices that show the same files on every node. The same as shared-storage in --mount.",
      ...oneOrList([{ type: "string" }]),
    },
    scrub: {
      description: "Runs in the service's image on each copy of its volumes that --data-from makes for another stack.",
      type: "object",
      required: ["command"],
      properties: {
        command: oneOrList([{ type: "string" }]),
        timeout: settingSchema({ type: "duration", ...NO_COLUMNS }),
      },
      ...CLOSED,
    },
    [SECRET_ENV]: {
      description: "Maps environment variables to the secrets that they get. The same as env= in --secret.",
      type: "object",
      additionalProperties: { type: "string" },
    },
    [NETWORK_ADDRESSES]: {
      description: "Fixed addresses for the service's slots, in slot order, by network. The same as ip= in --network.",
      type: "object",
      additionalProperties: oneOrList([matching("[0-9a-fA-F.:]+"), VARIABLE]),
    },
  };
  const service = {
    type: ["object", "null"],
    properties: {
      [EXTENSION]: { $ref: `#/definitions/${EXTENSION}` },
      deploy: { type: ["object", "null"], properties: { [EXTENSION]: false } },
    },
  };
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    $comment: "Generated from proto/fields. Do not edit.",
    title: "tsswarm extensions in a stack file",
    type: "object",
    properties: {
      services: { type: "object", additionalProperties: service },
      volumes: { type: ["object", "null"], additionalProperties: VOLUME },
      [EXTENSION]: {
        description: "Stack settings that Compose does not have.",
        type: ["object", "null"],
        properties: {
          protected: {
            description: "Removing the stack or overwriting its data then needs its name typed, or an admin.",
            anyOf: [{ type: "boolean" }, VARIABLE],
          },
          failover: {
            description: "All of the stack's volumes fail over together, losing at most max-loss of the latest writes.",
            anyOf: [
              { const: false },
              {
                type: "object",
                required: ["max-loss"],
                properties: { "max-loss": settingSchema({ type: "duration", ...NO_COLUMNS }) },
                ...CLOSED,
              },
            ],
          },
        },
        patternProperties: { "^x-": true },
        additionalProperties: false,
      },
    },
    definitions: {
      [EXTENSION]: {
        description: "Service settings that Compose does not have.",
        type: ["object", "null"],
        properties,
        patternProperties: { "^x-": true },
        additionalProperties: false,
      },
      variable: {
        description: "Contains a variable, which is checked after interpolation.",
        type: "string",
        pattern: String.raw`\$`,
      },
    },
  };
}
