// Turns a page's deploy into the request of the client's operations, and into the equivalent command.

import { invalid, notFound } from "../../../../../proto/base/errors.ts";
import type { StoredSource } from "../../../../../proto/gen/stack-versions.ts";
import { ALLOWANCES, type Privilege } from "../../../../../proto/model/service/privileges.ts";
import { splitVariable } from "../../../../../proto/model/service/spec-diff.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import type { StackDeployRequest } from "../../../../client/operations/stack/deploy.ts";
import { isForUp, redeployOf } from "../../../../client/operations/stack/redeploy.ts";
import { stackVersions } from "../../../../client/operations/stack/versions.ts";
import { Obstacles } from "../../../../docker/compose/notes.ts";
import { type DeployAction, STACK_FILE_BYTES_MAX, UNNAMED } from "../../../api/stack-files.ts";
import type { CliCommand } from "../command.ts";
import { type Fields, VALUE_BYTES_MAX, fieldsOf, list, malformed, text } from "../fields.ts";
import { messageWords } from "./release.ts";

export interface Deploy extends DeployAction {
  /** How the edited version was deployed. It comes from the managers, never from the page. */
  readonly base?: StoredSource | undefined;
}

export function parseDeploy(fields: Fields): DeployAction {
  const files = list(fields["files"])
    .map(fieldsOf)
    .map((file) => ({
      name: text(file["name"], "file name"),
      text: text(file["text"], "stack file", Infinity),
    }));
  text(files.map((file) => file.text).join(""), "stack file", STACK_FILE_BYTES_MAX);
  return {
    kind: "deploy",
    stack: text(fields["stack"], "stack name"),
    files,
    variables: text(fields["variables"], "list of variables", VALUE_BYTES_MAX),
    prune: fields["prune"] === true,
    message: text(fields["message"] ?? "", "message"),
    allow: fields["allow"] === true,
    ignore: text(fields["ignore"] ?? "", "list of settings"),
    version: versionNumber(fields["version"]),
    replaces: versionNumber(fields["replaces"]),
  };
}

export function versionNumber(value: unknown): number | undefined {
  if (value === undefined || (typeof value === "number" && value >>> 0 === value)) return value;
  throw malformed();
}

export async function withBase(client: OperationClient, action: DeployAction): Promise<Deploy> {
  if (action.version === undefined) return action;
  const { source } = await stackVersions(client, { name: action.stack, version: action.version });
  if (source === undefined)
    throw notFound(`release ${action.version} of stack ${action.stack} is no longer stored: deploy with the CLI`);
  // `requestOf` reports an invalid line.
  const variables = new Obstacles().attempt(() => variablesIn(action.variables));
  return { ...action, base: { ...source, up: isForUp(source, variables), files: [] } };
}

/** The other values of `--allow` concern the host that deploys, and never apply to a page. */
export function privilegesOf({ allow }: StoredSource): readonly Privilege[] {
  return ALLOWANCES.filter((each) => allow.includes(each));
}

export function requestOf({
  allow,
  base,
  files,
  ignore = "",
  message,
  prune,
  replaces,
  stack,
  variables,
}: Deploy): StackDeployRequest {
  return {
    ...(base && { ...redeployOf(base), allow: allow === true ? privilegesOf(base) : [] }),
    ignore: [...new Set([...(base?.ignore ?? []), ...(ignore.match(/[^\s,]+/g) ?? [])])],
    name: stack,
    message: message || undefined,
    texts: files,
    variables: variablesIn(variables),
    prune,
    replaces,
  };
}

export function deployCommand(action: Deploy): CliCommand {
  const { allow = [], ignore = [], name, profiles = [], resolveImage, up = false, variables = {} } = requestOf(action);
  const paths = action.files.map((file) => (file.name === UNNAMED ? "-" : file.name));
  const words = [
    ...(up ? ["up", `--project-name=${name}`] : ["stack", "deploy"]),
    ...paths.map((path) => `${up ? "--file" : "--compose-file"}=${path}`),
    ...profiles.map((profile) => `--profile=${profile}`),
    ...allow.map((privilege) => `--allow=${privilege}`),
    ...ignore.map((setting) => `--ignore=${setting}`),
    ...(resolveImage === undefined ? [] : [`--resolve-image=${resolveImage}`]),
    ...messageWords(action.message),
    ...(action.prune ? [up ? "--remove-orphans" : "--prune"] : []),
  ];
  return {
    words,
    target: up ? [] : name,
    variables: Object.keys(variables),
    ...(paths.includes("-") && { stdin: "stack.yml" }),
  };
}

function variablesIn(lines: string): Readonly<Record<string, string>> {
  const entries = lines.split(/\r?\n/).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return [];
    if (!/^[a-z_]\w*=/i.test(line)) throw invalid(`invalid variable on line ${index + 1}: it must be NAME=VALUE`);
    return [splitVariable(line)];
  });
  return Object.fromEntries(entries);
}
