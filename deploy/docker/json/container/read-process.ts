// Reads the process settings of a container or an exec from Docker's JSON: command, user, environment and so on.

import { capabilityName } from "../../../../proto/base/capabilities.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { signalNumber } from "../../../../proto/base/signals.ts";
import { NS_PER_MS } from "../../../../proto/base/units.ts";
import type { ContainerSpec, HealthConfig, Ulimit } from "../../../../proto/gen/specs.ts";
import { checkUlimit } from "../../../../proto/model/task/ulimit.ts";
import { USERNS_MODES } from "../../../../proto/model/task/userns.ts";
import { healthTestProblem } from "../../../../proto/model/task/health-test.ts";
import type { Fields } from "../fields.ts";

/** The longest delay that a timer supports, about 24 days. */
const WAIT_MS_MAX = 2 ** 31 - 1;

export function readProcess(body: Fields): Partial<ContainerSpec> {
  const host = body.object("HostConfig");
  const stopSignal = body.string("StopSignal");
  if (stopSignal !== "") readSignal(stopSignal);
  const command = readArguments(body, "Entrypoint");
  const problem = healthTestProblem(body.object("Healthcheck").strings("Test"));
  if (problem !== undefined) throw body.invalid("Healthcheck", problem);
  return {
    // An empty list clears the image's entrypoint, but an absent one does not.
    command: body.has("Entrypoint") && command.length === 0 ? [""] : command,
    args: readArguments(body, "Cmd"),
    env: readEnv(body),
    dir: readWorkingDir(body),
    user: body.string("User"),
    groups: host.strings("GroupAdd"),
    tty: body.boolean("Tty"),
    stopSignal,
    stopGraceMs: body.has("StopTimeout") ? graceMsOf(body.integer("StopTimeout")) : undefined,
    healthcheck: body.has("Healthcheck") ? readHealthcheck(body.object("Healthcheck")) : undefined,
    capabilityAdd: readCapabilities(host, "CapAdd"),
    capabilityDrop: readCapabilities(host, "CapDrop"),
    ulimits: host.objects("Ulimits").map(readUlimit),
    usernsMode: readUsernsMode(host),
    init: host.boolean("Init"),
    oomScoreAdj: host.integer("OomScoreAdj", { min: -1_000, max: 1_000 }) || undefined,
  };
}

function readUsernsMode(host: Fields): string {
  const mode = host.string("UsernsMode");
  if (!USERNS_MODES.includes(mode)) throw host.invalid("UsernsMode", `"${mode}" is not one of private, host`);
  return mode;
}

export function readSignal(text: string): number {
  const number = signalNumber(text);
  if (number === undefined) throw invalid(`invalid signal: ${text.slice(0, 40)}`);
  return number;
}

/** A negative value means no timeout. */
export function graceMsOf(seconds: number): number {
  return seconds < 0 || seconds * 1_000 > WAIT_MS_MAX ? -1_000 : seconds * 1_000;
}

/** Accepts a list or a single string. */
export function readArguments(body: Fields, key: string): string[] {
  const words = typeof body.value(key) === "string" ? [body.string(key)] : body.strings(key);
  if (words.some((word) => word.includes("\0"))) throw body.invalid(key, "it must not contain a NUL character");
  return words;
}

/** A name without "=" unsets the image's variable. */
export function readEnv(body: Fields): string[] {
  const env = body.strings("Env");
  const nameless = env.find((entry) => entry === "" || entry.startsWith("="));
  if (nameless !== undefined) throw invalid(`invalid environment variable: ${nameless.slice(0, 80)}`);
  const bad = env.findIndex((entry) => entry.includes("\0"));
  if (bad >= 0) throw body.invalid(`Env[${bad}]`, "it must not contain a NUL character");
  return env;
}

export function readWorkingDir(body: Fields): string {
  const dir = body.string("WorkingDir");
  if (dir === "" || dir.startsWith("/")) return dir;
  throw invalid(`the working directory '${dir}' is invalid, it needs to be an absolute path`);
}

/** Reads [rows, columns]. Returns undefined if it is not set. */
export function readConsoleSize(body: Fields): { readonly rows: number; readonly columns: number } | undefined {
  const [rows = 0, columns = 0] = body.integers("ConsoleSize", { min: 0, max: 65_535 });
  return rows > 0 && columns > 0 ? { rows, columns } : undefined;
}

/** A value of 0 selects the image's setting. */
export function readHealthcheck(given: Fields): HealthConfig {
  const test = given.strings("Test");
  const ms = (key: string): number | undefined => {
    if (given.number(key) !== 0 && given.number(key) < NS_PER_MS)
      throw invalid(`${key} in Healthcheck cannot be less than 1ms`);
    return Math.min(given.durationMs(key), WAIT_MS_MAX) || undefined;
  };
  if (given.integer("Retries") < 0) throw invalid("Retries in Healthcheck cannot be negative");
  return {
    test,
    intervalMs: ms("Interval"),
    timeoutMs: ms("Timeout"),
    startPeriodMs: ms("StartPeriod"),
    startIntervalMs: ms("StartInterval"),
    retries: given.integer("Retries", { max: 2 ** 31 }) || undefined,
  };
}

function readCapabilities(host: Fields, key: string): string[] {
  const names = readArguments(host, key);
  const unknown = names.find((name) => capabilityName(name) === null);
  if (unknown !== undefined) throw host.invalid(key, `unknown capability: "${unknown}"`);
  return names;
}

export function readUlimit(given: Fields): Ulimit {
  const limit = { name: given.string("Name"), soft: given.integer("Soft"), hard: given.integer("Hard") };
  checkUlimit(limit);
  return limit;
}
