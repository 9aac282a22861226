// Decides which daemon a command is for. The order is flags, TSSWARM_HOST, TSSWARM_CONTEXT, TSSWARM_CONTEXT_DATA, then
// the context that `context use` saved. Every command runs this, so it reads at most one small file.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { causedBy, invalid } from "../../../proto/base/errors.ts";

export type Env = Readonly<Record<string, string | undefined>>;

/** The global flags and the environment. */
export interface Target {
  readonly host?: string | undefined;
  readonly context?: string | undefined;
  readonly node?: string | undefined;
  readonly tlsverify?: boolean | undefined;
  readonly tlscacert?: string | undefined;
  readonly tlscert?: string | undefined;
  readonly tlskey?: string | undefined;
  readonly env: Env;
}

export type Selection =
  | { readonly kind: "host"; readonly host: string }
  | { readonly kind: "context"; readonly name: string; readonly isSaved: boolean }
  | { readonly kind: "data"; readonly text: string };

export const DEFAULT_CONTEXT = "default";
export const DATA_VARIABLE = "TSSWARM_CONTEXT_DATA";
const SOCKET_DEFAULT = "unix:///run/tsswarm/tsswarmd.sock";

/** Throws InvalidArgument for conflicting or empty settings. */
export function select(target: Target): Selection {
  const { env } = target;
  nonEmpty("--node", target.node);
  if (target.host !== undefined && target.context !== undefined)
    throw invalid("conflicting options: cannot specify both --host and --context");
  const host =
    nonEmpty("--host", target.host) ??
    (target.context === undefined ? nonEmpty("TSSWARM_HOST", env["TSSWARM_HOST"]) : undefined);
  if (hasTlsFlags(target) && host?.startsWith("tcp://") !== true)
    throw invalid("conflicting options: --tlsverify, --tlscacert, --tlscert and --tlskey need --host tcp://HOST:PORT");
  if (host !== undefined) return { kind: "host", host };
  const named = nonEmpty("--context", target.context) ?? nonEmpty("TSSWARM_CONTEXT", env["TSSWARM_CONTEXT"]);
  const text = named === undefined ? nonEmpty(DATA_VARIABLE, env[DATA_VARIABLE]) : undefined;
  if (text !== undefined) return { kind: "data", text };
  const name = named ?? savedContext(env);
  if (name === DEFAULT_CONTEXT) return { kind: "host", host: localHost(env) };
  return { kind: "context", name, isSaved: named === undefined };
}

export function hasTlsFlags({ tlscacert, tlscert, tlskey, tlsverify }: Target): boolean {
  return (tlsverify ?? tlscacert ?? tlscert ?? tlskey) !== undefined;
}

/** The address of the default context. TSSWARM_HOST can move it to another socket, as in a lab. */
export function localHost(env: Env): string {
  const host = env["TSSWARM_HOST"] ?? "";
  return host === "" || socketPathOf(host) === undefined ? SOCKET_DEFAULT : host;
}

/** Returns undefined unless `host` is a path or a unix:// address. */
export function socketPathOf(host: string): string | undefined {
  const path = host.replace(/^unix:\/\//, "");
  return /^[a-z]+:\/\//i.test(path) ? undefined : path;
}

/** Undefined if the environment names no home directory. */
export function configDir(env: Env): string | undefined {
  const set = (name: string): string | undefined => (env[name] === "" ? undefined : env[name]);
  const home = set("HOME");
  const base = set("XDG_CONFIG_HOME") ?? set("APPDATA") ?? (home && join(home, ".config"));
  return set("TSSWARM_CONFIG_DIR") ?? (base && join(base, "tsswarm"));
}

export function currentContextPath(dir: string): string {
  return join(dir, "current-context");
}

/** The name that `context use` saved. */
export function savedContext(env: Env): string {
  const dir = configDir(env);
  if (dir === undefined || !existsSync(currentContextPath(dir))) return DEFAULT_CONTEXT;
  try {
    return readFileSync(currentContextPath(dir), "utf8").trim();
  } catch (error) {
    throw causedBy(error, "FailedPrecondition", "cannot read the current context");
  }
}

/** An empty value usually comes from a missing CI secret, and must not select another daemon. */
function nonEmpty(name: string, value: string | undefined): string | undefined {
  if (value === "") throw invalid(`${name} is empty: give it a value or remove it`);
  return value;
}
