// A device of wireguard-go, for kernels without WireGuard. The process runs under tsswarm-supervisor, so that it
// outlives the daemon and the next daemon finds it.

import { existsSync } from "node:fs";
import { mkdir, readFile, rm } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { causedBy, isSwarmError, unavailable } from "../../proto/base/errors.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import { findProgram } from "../confine/confine.ts";
import type { NetworkWorker } from "../network/network.ts";
import { setMtu } from "../network/rtnetlink-links.ts";
import { getLink, linksOf, renameLink, setUpByName } from "../network/rtnetlink.ts";
import { signalSupervisor, startSupervisor, supervisorPid } from "../supervisor.ts";
import type { Wireguard, WireguardChange, WireguardLink, WireguardState } from "./types.ts";
import { GET_REQUEST, checkReply, setRequest, stateOf } from "./uapi.ts";

/** wireguard-go has no setting for this directory. */
const SOCKETS = "/var/run/wireguard";
const REPLY_MS_MAX = 10_000;
const REPLY_CHARS_MAX = 64 << 20;
const START_MS_MAX = 10_000;
const MTU_MS_MAX = 2_000;
const POLL_MS = 10;

export interface WireguardGoOptions extends WireguardLink {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  /** The supervisor's directory. */
  readonly dir: string;
  readonly program: string;
}

/** Returns the program's path, if it is installed and can run. Some Debian releases name it `wireguard`. */
export function findWireguardGo(): string | undefined {
  return existsSync("/dev/net/tun") ? (findProgram("wireguard-go") ?? findProgram("wireguard")) : undefined;
}

/** Where the supervisor of a daemon's wireguard-go runs. */
export function wireguardGoDir(runDir: string): string {
  return join(runDir, "wireguard-go");
}

/** Stops the process that runs in `dir`, if any, which deletes its device. */
export async function stopWireguardGo(dir: string, clock: Clock, signal: AbortSignal): Promise<void> {
  const what = "stopping wireguard-go";
  await withDeadline({ clock, ms: START_MS_MAX, what, parent: signal }, async (soon) => {
    while (signalSupervisor(dir, "kill")) await clock.sleep(POLL_MS, soon);
  });
  await rm(socketOf(dir), { force: true });
  await rm(dir, { recursive: true, force: true });
}

export class WireguardGo implements Wireguard {
  readonly implementation = "wireguard-go";
  readonly kind = "tun";
  readonly #options: WireguardGoOptions;

  constructor(options: WireguardGoOptions) {
    this.#options = options;
  }

  async create(mtu: number, signal: AbortSignal): Promise<void> {
    const { dir, name, path, program, worker } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await startSupervisor(dir, ["/usr/bin/env", "LOG_LEVEL=verbose", program, "--foreground", hostName(dir)]);
    await this.#started(() => this.read(signal).then(() => true), signal);
    const [reply = []] = await worker.run([{ protocol: "route", messages: [getLink(hostName(dir))] }]);
    const { index = 0, mtu: initial } = linksOf(reply)[0] ?? {};
    if (initial !== mtu) {
      // wireguard-go pads packets up to the MTU, and cannot read it once the device is in another namespace. Only its
      // log shows that it has. A version with another message has had enough time when the wait ends.
      await worker.run([{ protocol: "route", messages: [setMtu({ index, mtu })] }]);
      const hasMtu = async (): Promise<boolean> => (await this.#log("stdout.log")).includes(`MTU updated: ${mtu}`);
      await this.#poll(hasMtu, MTU_MS_MAX, signal);
    }
    await worker.run([
      { protocol: "route", into: path, messages: [renameLink({ index, name })] },
      { protocol: "route", path, messages: [setUpByName(name)] },
    ]);
    // Until it has noticed that the device is up, it accepts a port without binding it.
    await this.#started(async () => (await this.read(signal)).port !== 0, signal);
  }

  async configure(change: WireguardChange, signal: AbortSignal): Promise<void> {
    await this.#request(setRequest(change), signal);
  }

  async read(signal: AbortSignal): Promise<WireguardState> {
    return stateOf(await this.#request(GET_REQUEST, signal));
  }

  async #started(isReady: () => Promise<boolean>, signal: AbortSignal): Promise<void> {
    const hasExited = async (): Promise<boolean> =>
      supervisorPid(this.#options.dir) === undefined || (await this.#log("stderr.log")).includes("[SUPERVISOR]");
    const notListening = (error: unknown): false => {
      if (isSwarmError(error) && error.code === "Unavailable") return false;
      throw error;
    };
    const isOver = async (): Promise<boolean> => (await isReady().catch(notListening)) || hasExited();
    if ((await this.#poll(isOver, START_MS_MAX, signal)) && !(await hasExited())) return;
    const output = `${await this.#log("stdout.log")}${await this.#log("stderr.log")}`.split("\n");
    const reason = output.find((line) => /ERROR|\[ALERT\]|\[SUPERVISOR\]/.test(line)) ?? "timed out";
    throw unavailable(`${this.#options.program} did not start: ${reason}`);
  }

  /** Returns false after the timeout. */
  async #poll(isDone: () => Promise<boolean>, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + timeoutMs;
    while (!(await isDone())) {
      if (clock.monotonicMs() >= endMs) return false;
      await clock.sleep(POLL_MS, signal);
    }
    return true;
  }

  async #log(name: string): Promise<string> {
    const path = join(this.#options.dir, name);
    return existsSync(path) ? readFile(path, "utf8") : "";
  }

  #request(request: string, signal: AbortSignal): Promise<string> {
    const { clock, dir } = this.#options;
    return withDeadline(
      { clock, ms: REPLY_MS_MAX, what: "a request to wireguard-go", parent: signal },
      async (soon) => {
        const socket = connect({ path: socketOf(dir), signal: soon }).setEncoding("latin1");
        let reply = "";
        try {
          socket.write(request);
          for await (const text of socket as AsyncIterable<string>) {
            reply += text;
            if (reply.endsWith("\n\n") || reply.length > REPLY_CHARS_MAX) break;
          }
        } catch (error) {
          soon.throwIfAborted();
          throw causedBy(error, "Unavailable", "cannot reach wireguard-go");
        }
        checkReply(reply);
        return reply;
      },
    );
  }
}

/** The device's first name, which is also its socket's. It differs between the daemons of a host, as in a lab. */
function hostName(dir: string): string {
  return `tswg${sha256Hex(dir).slice(0, 11)}`;
}

function socketOf(dir: string): string {
  return join(SOCKETS, `${hostName(dir)}.sock`);
}
