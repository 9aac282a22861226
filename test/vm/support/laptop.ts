// A user's own computer: an unprivileged account on the VMs' network, with the client-only npm package, the nodes'
// packages and an SSH key.

import { chmodSync, cpSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Ran } from "../../cluster/support/program.ts";
import { must, writePackages } from "./disks.ts";
import { type Machine, PATIENCE_MS } from "./machine.ts";
import type { Wire } from "./network.ts";
import type { Pair } from "./pair.ts";

const CLIENT_PACKAGE = join(import.meta.dirname, "../../../deploy/packaging/client/main.ts");
const NOBODY = "65534";

export class Laptop {
  readonly #net: Wire;
  readonly #home: string;

  private constructor(net: Wire, home: string) {
    this.#net = net;
    this.#home = home;
  }

  /** The laptop is removed with the pair. */
  static async open({ folder, net }: Pair): Promise<Laptop> {
    const home = join(folder, "laptop");
    const laptop = new Laptop(net, home);
    // The account must pass through the directory, but not use the machines' disks and sockets in it.
    for (const name of readdirSync(folder)) chmodSync(join(folder, name), 0o600);
    chmodSync(folder, 0o711);
    await writePackages(home);
    mkdirSync(join(home, "bin"));
    // The account may not be able to read the clone.
    cpSync(process.execPath, join(home, "bin/node"));
    const client = await must([process.execPath, CLIENT_PACKAGE, "--out", home]);
    await must(["npm", "install", "--global", "--offline", "--prefix", home, client.stdout.trim()]);
    // ssh finds its files through the password database, not HOME.
    const files = `-F none -i ${home}/key -o UserKnownHostsFile=${home}/known_hosts -o BatchMode=yes`;
    writeFileSync(join(home, "bin/ssh"), `#!/bin/sh\nexec /usr/bin/ssh ${files} "$@"\n`, { mode: 0o755 });
    await must(["chown", "-R", `${NOBODY}:${NOBODY}`, home]);
    await laptop.must("ssh-keygen -q -t ed25519 -N '' -f key");
    return laptop;
  }

  /** Lets the laptop log in to the machine's account, and makes the machine a known host. */
  async authorize(machine: Machine, account: string): Promise<void> {
    const key = readFileSync(join(this.#home, "key.pub"), "utf8").trim();
    await machine.must(`su ${account} -c 'mkdir -p ~/.ssh && echo "${key}" > ~/.ssh/authorized_keys'`);
    const hostKey = await machine.until(
      "systemctl -q is-active ssh && cat /etc/ssh/ssh_host_ed25519_key.pub",
      () => true,
    );
    await this.must("cat >> known_hosts", `${machine.address} ${hostKey}`);
  }

  /** Runs a shell script in the home directory, with an otherwise empty environment. */
  run(script: string, input?: string): Promise<Ran> {
    const account = ["setpriv", "--reuid", NOBODY, "--regid", NOBODY, "--clear-groups", "--no-new-privs"];
    const env = ["env", "-i", "-C", this.#home, `HOME=${this.#home}`, `PATH=${this.#home}/bin:/usr/bin:/bin`];
    return this.#net.run([...account, ...env, "sh", "-c", script], { input, timeoutMs: 2 * PATIENCE_MS });
  }

  /** Runs a script that must succeed, and returns its output. */
  async must(script: string, input?: string): Promise<string> {
    const { code, stderr, stdout } = await this.run(script, input);
    if (code !== 0) throw new Error(`laptop: "${script}" ended with ${code}: ${stdout}${stderr}`);
    return stdout;
  }
}
