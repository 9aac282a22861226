// The network between the VMs: an isolated network namespace with a bridge and one tap device per VM. The host's end
// acts as an ordinary client.

import { type Ran, type RunOptions, runProgram } from "../../cluster/support/program.ts";
import { RUN_NAME, staleEntries } from "./run-name.ts";

const NAMESPACES = "/run/netns";

export class Wire {
  /** The host's address on this network. */
  readonly address = "10.99.0.1";
  readonly #name = RUN_NAME;

  static async open(machines: number): Promise<Wire> {
    for (const stale of staleEntries(NAMESPACES)) await runProgram(["ip", "netns", "del", stale]);
    const wire = new Wire();
    const taps = Array.from({ length: machines }, (_, index) => tapOf(index + 1));
    await wire.#must(
      `ip netns add ${wire.#name}
      ip -n ${wire.#name} -batch - <<END
        link set lo up
        link add br0 type bridge
        addr add ${wire.address}/24 dev br0
        link set br0 up
        ${taps.map((tap) => `tuntap add ${tap} mode tap\nlink set ${tap} master br0 up`).join("\n")}\nEND`,
    );
    return wire;
  }

  /** The command line that runs a program in this network. */
  within(words: readonly string[]): readonly [string, ...string[]] {
    return ["nsenter", `--net=${NAMESPACES}/${this.#name}`, "--", ...words];
  }

  run(words: readonly string[], options?: RunOptions): Promise<Ran> {
    return runProgram(this.within(words), options);
  }

  async close(): Promise<void> {
    await this.#must(`ip netns del ${this.#name}`);
  }

  async #must(script: string): Promise<void> {
    const { code, stderr } = await runProgram(["sh", "-ec", script]);
    if (code !== 0) throw new Error(`the network of the machines: ${stderr}`);
  }
}

export function tapOf(machine: number): string {
  return `tap${machine}`;
}
