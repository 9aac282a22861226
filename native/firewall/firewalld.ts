// Calls firewalld's D-Bus API through systemd's busctl, which starts in a fraction of the time that firewall-cmd takes.

import { execFile } from "node:child_process";
import { readlink } from "node:fs/promises";
import { promisify } from "node:util";
import { errorText, preconditionError, unavailable } from "../../proto/base/errors.ts";
import { FAMILY, type TableName } from "../network/nftables.ts";

export const FIREWALLD_TABLE: TableName = { family: FAMILY.INET, table: "firewalld" };
/** The name of both our zone and our service. */
export const FIREWALLD_NAME = "tsswarm";

const BUS_NAME = "org.fedoraproject.FirewallD1";
const ROOT = "/org/fedoraproject/FirewallD1";
const BROKER = ["org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus"];
/** firewalld answers nothing during a reload, which is slow with large address sets. */
const TIMEOUT_S = 60;
const REPLY_BYTES_MAX = 16 * 2 ** 20;

type Item = string | readonly string[];

/** The settings of a zone, policy or service, each with its D-Bus signature. firewalld omits empty lists. */
export type FirewalldSettings = Readonly<
  Record<string, { readonly type: string; readonly data: string | number | boolean | readonly Item[] }>
>;
export type FirewalldArgument = Item | number | FirewalldSettings;

export function firewalldList(settings: FirewalldSettings, key: string): readonly string[] {
  return (settings[key]?.data ?? []) as readonly string[];
}

/** Returns pairs such as ["8000-8080", "tcp"]. */
export function firewalldPorts(settings: FirewalldSettings): readonly (readonly string[])[] {
  return (settings["ports"]?.data ?? []) as readonly string[][];
}

export class Firewalld {
  readonly #signal: AbortSignal;

  private constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Rejects the firewalld of another network namespace, because the nodes of a lab share their host's bus. */
  static async open(signal: AbortSignal): Promise<Firewalld> {
    const [pid] = (await busctl(["call", ...BROKER, "GetConnectionUnixProcessID", "s", BUS_NAME], signal)) as [number];
    if ((await readlink(`/proc/${pid}/ns/net`)) !== (await readlink("/proc/self/ns/net")))
      throw preconditionError("the firewalld on the system bus belongs to another network namespace");
    if ((await busctl(["get-property", BUS_NAME, ROOT, BUS_NAME, "state"], signal)) !== "RUNNING")
      throw preconditionError('firewalld failed to load its configuration; see "firewall-cmd --check-config"');
    return new Firewalld(signal);
  }

  withSignal(signal: AbortSignal): Firewalld {
    return new Firewalld(signal);
  }

  /** `method` is a name such as "zone.getZones". Those under "config" concern the permanent configuration. */
  call<T>(method: string, ...args: readonly FirewalldArgument[]): Promise<T> {
    return this.callOn({ path: method.startsWith("config.") ? `${ROOT}/config` : ROOT, method }, ...args);
  }

  async callOn<T>(
    to: { readonly path: string; readonly method: string },
    ...args: readonly FirewalldArgument[]
  ): Promise<T> {
    const interfaceAndMember = `${BUS_NAME}.${to.method}`.split(/\.(?=\w+$)/);
    const encoded = args.map(encode);
    const signature = encoded.map(([type]) => type).join("");
    const values = encoded.flatMap((each) => each.slice(1).map(String));
    const command = ["call", BUS_NAME, to.path, ...interfaceAndMember, signature, ...values];
    return ((await busctl(command, this.#signal)) as [T])[0];
  }

  /** Returns the runtime settings of the zones that are in use, and of those in `also`. */
  async activeZones(also: readonly string[] = []): Promise<ReadonlyMap<string, FirewalldSettings>> {
    const bound = Object.keys(await this.call<object>("zone.getActiveZones"));
    const zones = new Map<string, FirewalldSettings>();
    for (const name of new Set([await this.call<string>("getDefaultZone"), ...bound, ...also]))
      zones.set(name, await this.call("zone.getZoneSettings2", name));
    return zones;
  }
}

/** Returns the signature and the words. busctl takes a list or dictionary as its length followed by its items. */
function encode(argument: FirewalldArgument): readonly (string | number | boolean)[] {
  if (typeof argument !== "object") return [typeof argument === "string" ? "s" : "i", argument];
  if (argument instanceof Array) return ["as", argument.length, ...argument];
  const entries = Object.entries(argument).map(([key, { data, type }]) =>
    typeof data === "object" ? [key, type, data.length, ...data.flat()] : [key, type, data],
  );
  return ["a{sv}", entries.length, ...entries.flat()];
}

async function busctl(command: readonly string[], signal: AbortSignal): Promise<unknown> {
  // A call must not start a firewalld that the administrator has stopped.
  const args = ["--json=short", "--auto-start=no", `--timeout=${TIMEOUT_S}`, "--", ...command];
  const limits = { signal, timeout: (TIMEOUT_S + 1) * 1_000, maxBuffer: REPLY_BYTES_MAX };
  try {
    const { stdout } = await promisify(execFile)("busctl", args, limits);
    return stdout === "" ? [] : (JSON.parse(stdout) as { data: unknown }).data;
  } catch (error) {
    signal.throwIfAborted();
    const { stderr = "" } = error as { stderr?: string };
    throw unavailable(`request to firewalld failed: ${stderr.trim() || errorText(error)}`);
  }
}
