// The log options tag, labels and env, which describe a container in each of its log lines.

import { invalid, unlessInvalid } from "../../base/errors.ts";
import { isValidPattern, matchingTexts } from "../../base/go-pattern.ts";
import { compileFileTemplateText } from "../../base/template.ts";
import type { LogConfig } from "../../gen/specs.ts";

type Options = LogConfig["options"];
type Warn = (warning: string) => void;

export const ATTRIBUTE_OPTIONS: readonly string[] = ["tag", "labels", "labels-regex", "env", "env-regex"];
const TAG_LENGTH_MAX = 1_024;
const TAG_STEPS_MAX = 10_000;
/** Compiling blocks the leader when it checks a service, and matching blocks a node at every start of a container. */
const MATCH_STEPS_MAX = 1_500_000;
const TOO_COMPLEX = "the pattern is too complex: shorten it, or use smaller counts in {}";

export interface LoggedContainer {
  readonly id: string;
  /** Without a leading slash. */
  readonly name: string;
  readonly imageId: string;
  readonly imageName: string;
  readonly labels: Readonly<Record<string, string>>;
  /** KEY=VALUE pairs. */
  readonly env: readonly string[];
  readonly args: readonly string[];
  /** The node's. */
  readonly hostname: string;
}

const SAMPLE: LoggedContainer = {
  id: "0".repeat(64),
  name: "name",
  imageId: `sha256:${"0".repeat(64)}`,
  imageName: "image",
  labels: {},
  env: [],
  args: ["command"],
  hostname: "host",
};

/** Returns undefined without a tag, or with an invalid one, which `checkAttributeOption` has warned about. */
export function logTag({ tag = "" }: Options, container: LoggedContainer): string | undefined {
  return tag === "" ? undefined : unlessInvalid(() => renderTag(tag, container));
}

/** The selected labels and environment variables. A variable wins over a label of the same name. */
export function logAttributes(
  options: Options,
  container: Pick<LoggedContainer, "labels" | "env">,
  warn?: Warn,
): Options {
  const select = (option: string, entries: () => (readonly [string, string])[]): (readonly [string, string])[] => {
    const { [option]: names = "", [`${option}-regex`]: pattern = "" } = options;
    if (names === "" && pattern === "") return [];
    const all = entries();
    const keys = all.map(([key]) => key);
    const matching = matchingTexts(keys, pattern === "" ? [] : [pattern], MATCH_STEPS_MAX);
    if (matching === undefined) warn?.(`log option ${option}-regex is ignored: ${TOO_COMPLEX}`);
    return all.filter(([key]) => names.split(",").includes(key) || matching?.has(key) === true);
  };
  return Object.fromEntries([
    ...select("labels", () => Object.entries(container.labels)),
    ...select("env", () => variablesOf(container.env)),
  ]);
}

/** The attributes of a json-file line, which include the tag. */
export function jsonAttributes(options: Options, container: LoggedContainer, warn?: Warn): Options {
  const tag = logTag(options, container);
  return { ...logAttributes(options, container, warn), ...(tag === undefined ? {} : { tag }) };
}

/** Throws InvalidArgument if the option's template or pattern is unusable. */
export function checkAttributeOption({ key, value }: { readonly key: string; readonly value: string }): void {
  if (key === "tag") renderTag(value, SAMPLE);
  else if (key.endsWith("-regex")) checkPattern(value);
}

function variablesOf(env: readonly string[]): (readonly [string, string])[] {
  return env.filter((entry) => entry.includes("=")).map((entry) => entry.split(/=(.*)/s, 2) as [string, string]);
}

function renderTag(tag: string, container: LoggedContainer): string {
  const { args, hostname, id, imageId, imageName, name } = container;
  const fields = {
    ID: id.slice(0, 12),
    FullID: id,
    ContainerID: id,
    Name: name,
    ContainerName: `/${name}`,
    ImageID: imageId.slice(0, 12),
    ImageFullID: imageId,
    ContainerImageID: imageId,
    ImageName: imageName,
    ContainerImageName: imageName,
    Command: args.join(" "),
    ContainerEntrypoint: args[0] ?? "",
    ContainerArgs: args.slice(1),
    // Collectors' filters match on Docker's name.
    ContainerLabels: container.labels,
    ContainerEnv: container.env,
    Hostname: hostname,
    DaemonName: "docker",
  };
  const template = compileFileTemplateText(tag, {});
  for (const [field] of template.fields)
    if (field !== undefined && !Object.hasOwn(fields, field))
      throw invalid(`unknown field .${field}; use .ID, .FullID, .Name, .ImageID, .ImageFullID or .ImageName`);
  return template(fields, TAG_STEPS_MAX).slice(0, TAG_LENGTH_MAX);
}

function checkPattern(pattern: string): void {
  if (matchingTexts([], [pattern], MATCH_STEPS_MAX) === undefined) throw invalid(TOO_COMPLEX);
  if (!isValidPattern(pattern)) throw invalid("invalid or unsupported regular expression");
}
