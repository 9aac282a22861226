// What the encryption scenario needs from a cluster of two hosts, and its probes. They use only bash, curl, ip and
// nsenter on the hosts, so that the scenario runs in a lab and on virtual machines.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { macOf } from "../../../agent/network/mesh/plan.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { BOUND_MS, eventually } from "../../cluster/support/timeouts.ts";

export interface Host {
  readonly hostname: string;
  readonly address: string;
  readonly runDir: string;
  /** A directory for the scenario's files. */
  readonly scratch: string;
  /** Runs a bash script as root, with `tsswarm` talking to this host's daemon. Rejects if it fails. */
  sh(script: string): Promise<string>;
  /** Kills the daemon and keeps it from restarting. */
  killDaemon(): Promise<void>;
  startDaemon(): Promise<void>;
}

/** A cluster without services, whose hosts have the demo image. */
export interface Hosts {
  readonly manager: Host;
  readonly worker: Host;
  readonly implementation: "kernel" | "wireguard-go";
  /** Returns the command that runs `words` in the network namespace of the link between the hosts. */
  onLink(words: readonly string[]): readonly string[];
}

/** A running container. */
export interface Container {
  readonly host: Host;
  readonly pid: number;
  readonly address: string;
}

/** Nothing listens on it, so the kernel counts each datagram that arrives. */
export const CLOSED_PORT = 9;
const DATAGRAMS = 5;
/** In immediate mode each packet takes 256 KiB of the buffer (`-B`, in KiB), so the default holds only a few. */
const TCPDUMP = ["tcpdump", "-i", "any", "-n", "-U", "--immediate-mode", "-B", "262144", "-w", "-"];
let captures = 0;

/** Returns the text of all packets that cross the link during `work`. */
export async function capture(hosts: Hosts, work: () => Promise<unknown>): Promise<string> {
  const [program = "", ...args] = hosts.onLink(TCPDUMP);
  const tcpdump = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], timeout: BOUND_MS });
  const closed = once(tcpdump, "close");
  let [packets, messages] = ["", ""];
  tcpdump.stdout.setEncoding("latin1").on("data", (text: string) => (packets += text));
  tcpdump.stderr.setEncoding("utf8").on("data", (text: string) => (messages += text));
  try {
    await eventually(
      () => messages.includes("listening on") || undefined,
      () => `tcpdump starts: ${messages}`,
    );
    await work();
    // The capture is complete once it has a later packet.
    const last = `end-of-capture-${(captures += 1)}`;
    await eventually(async () => {
      await hosts.manager.sh(`echo ${last} > /dev/udp/${hosts.worker.address}/${CLOSED_PORT}`);
      return packets.includes(last) || undefined;
    });
  } finally {
    tcpdump.kill();
    await closed;
  }
  assert.match(messages, /^0 packets dropped by kernel$/m);
  return packets;
}

/** Runs a script on the container's host, in the container's network namespace. */
export function within({ host, pid }: Container, script: string): Promise<string> {
  return host.sh(`nsenter -t ${pid} -n bash -c '${script}'`);
}

/** Returns a script that sends a few datagrams, whether or not they can leave. */
export function datagrams(text: string, to: { readonly address: string; readonly port: number }): string {
  return `for i in $(seq ${DATAGRAMS}); do echo ${text} > /dev/udp/${to.address}/${to.port}; done 2> /dev/null; true`;
}

/** Counts the datagrams that the container has received on closed ports. */
export async function arrivals({ host, pid }: Container): Promise<number> {
  const lines = (await host.sh(`grep ^Udp: /proc/${pid}/net/snmp`)).trim().split("\n");
  const [names = [], values = []] = lines.map((line) => line.split(" "));
  return Number(values[names.indexOf("NoPorts")] ?? assert.fail(lines.join("\n")));
}

/** Returns the payload of an unencrypted VXLAN packet with a datagram between two containers. */
export function vxlanPacket(vni: number, { from, to }: { readonly from: string; readonly to: string }): Buffer {
  const mac = (address: string): Buffer => Buffer.from(macOf(address).replaceAll(":", ""), "hex");
  const ip = Buffer.concat([Buffer.from("4500001c0000000040110000", "hex"), ipBytes(from), ipBytes(to)]);
  let sum = 0;
  for (let at = 0; at < ip.length; at += 2) sum += ip.readUInt16BE(at);
  ip.writeUInt16BE(0xffff - (sum % 0xffff), 10);
  const vxlan = Buffer.from([8, 0, 0, 0, vni >> 16, vni >> 8, vni, 0]);
  const udp = Buffer.from([0, CLOSED_PORT, 0, CLOSED_PORT, 0, 8, 0, 0]);
  return Buffer.concat([vxlan, mac(to), mac(from), Buffer.from([8, 0]), ip, udp]);
}

/** One TCP connection that keeps requesting responses of several full packets. */
export class Connection {
  static #count = 0;
  readonly #host: Host;
  readonly #file: string;
  readonly #pid: number;

  private constructor(host: Host, { file, pid }: { readonly file: string; readonly pid: number }) {
    this.#host = host;
    this.#file = file;
    this.#pid = pid;
  }

  /** `prefix` is a command that runs curl somewhere else than on the host itself. */
  static async open(
    host: Host,
    { prefix = "", to }: { readonly prefix?: string; readonly to: string },
  ): Promise<Connection> {
    const file = `${host.scratch}/connection-${(Connection.#count += 1)}`;
    const format = "%{stderr}%{http_code} %{num_connects} %{time_total}\\n";
    const curl = `curl -s --noproxy '*' --rate 10/s --max-time 60 -w '${format}' 'http://${to}/bytes?n=20000&i=[1-3000]'`;
    const pid = Number(await host.sh(`${prefix} ${curl} < /dev/null > /dev/null 2> ${file} & echo $!`));
    const connection = new Connection(host, { file, pid });
    await connection.check();
    return connection;
  }

  /** Waits for more responses, and fails if a request failed or reconnected. Returns the slowest one's seconds. */
  async check(): Promise<number> {
    const read = async (): Promise<readonly string[]> =>
      (await this.#host.sh(`cat ${this.#file}`)).split("\n").slice(0, -1);
    const { length } = await read();
    const lines = await eventually(
      async () => read().then((all) => (all.length >= length + 3 ? all : undefined)),
      () => `the requests in ${this.#file} go on`,
      { stepMs: 200 },
    );
    assert.deepEqual(
      lines.filter((line, index) => !line.startsWith(index === 0 ? "200 1 " : "200 0 ")),
      [],
    );
    return Math.max(...lines.map((line) => Number(line.split(" ")[2])));
  }

  async close(): Promise<void> {
    await this.#host.sh(`kill ${this.#pid}`);
  }
}
