// One VM: QEMU with an emulated CPU, Debian's kernel, systemd and cgroup v2 only. Commands run in it through a
// dedicated socket. Its daemon is also reachable from the host, where the CLI is twenty times faster.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type Server, createServer } from "node:net";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { linkSockets } from "../../../proto/base/socket-links.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { type System, copyDisk, must } from "./disks.ts";
import { type Wire, tapOf } from "./network.ts";

const COMMAND = fileURLToPath(new URL("../../../deploy/bin/tsswarm", import.meta.url));
const SHELL_PORT = 1024;
const DAEMON_PORT = 1025;
const API_PORT = 1026;
export const PATIENCE_MS = 600_000;
const CONSOLE_TAIL = 3000;
const HARDWARE = {
  // QEMU 7.2 can hang a guest with two CPUs. Five-level paging is only slower.
  amd64: { qemu: ["qemu-system-x86_64", "-M", "pc", "-cpu", "max,la57=off", "-smp", "1"], serial: "ttyS0" },
  // Newer CPU models have pointer authentication, which is very slow to emulate.
  arm64: { qemu: ["qemu-system-aarch64", "-M", "virt", "-cpu", "cortex-a72", "-smp", "2"], serial: "ttyAMA0" },
} as const;

export interface MachineOptions {
  /** Starts at 1. */
  readonly number: number;
  readonly wire: Wire;
  readonly system: System;
  /** A second disk. */
  readonly program: string | undefined;
  /** Holds the VM's disk, console log and socket. */
  readonly folder: string;
}

const diskOf = ({ folder, number }: MachineOptions): string => join(folder, `n${number}.disk`);

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #wire: Wire;
  readonly #disk: string;
  readonly #console: string;
  readonly #socket: string;
  readonly #command: readonly [string, ...string[]];
  readonly #proxies: Server[] = [];
  #qemu: ChildProcess | undefined;

  private constructor(options: MachineOptions) {
    const { number, wire, folder } = options;
    this.name = `n${number}`;
    this.address = wire.address.replace(/\d+$/, `${10 + number}`);
    this.#wire = wire;
    this.#disk = diskOf(options);
    this.#console = join(folder, `${this.name}.console`);
    this.#socket = join(folder, `${this.name}.sock`);
    // QEMU exits with this process, however that ends.
    this.#command = wire.within(["setpriv", "--pdeathsig", "KILL", ...this.#qemuWords(options)]);
    this.#forward(this.#socket, DAEMON_PORT);
  }

  /** Creates a powered-off VM with its own copy of the system disk. */
  static async create(options: MachineOptions): Promise<Machine> {
    await copyDisk({ from: options.system.disk, to: diskOf(options) });
    return new Machine(options);
  }

  /** Runs a script on the host while the VM is off. Its working directory is the VM's root file system. */
  async editDisk(script: string): Promise<void> {
    const mounted = `mount -o loop ${this.#disk} /mnt; (cd /mnt; ${script}); umount /mnt`;
    await must(["unshare", "--mount", "--net", "--pid", "--fork", "sh", "-ec", mounted]);
  }

  /** Boots the VM and waits until it accepts commands. */
  async powerOn(): Promise<void> {
    const [program, ...args] = this.#command;
    this.#qemu = spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] });
    await this.until("true", (said) => said !== undefined);
  }

  /** Cuts the power, losing any data that the VM's kernel has not written to disk. */
  async powerOff(): Promise<void> {
    const qemu = this.#qemu;
    if (qemu?.exitCode !== null || qemu.signalCode !== null) return;
    const ended = once(qemu, "exit");
    qemu.kill("SIGKILL");
    await ended;
  }

  async powerCycle(): Promise<void> {
    await this.powerOff();
    await this.powerOn();
  }

  /** Runs `reboot` in the VM and waits until it accepts commands again. */
  async reboot(): Promise<void> {
    // The shutdown may end the shell before it responds.
    await this.run("reboot").catch(() => undefined);
    await this.untilRebooted();
  }

  /** QEMU exits at the reset, and is started again. */
  async untilRebooted(boundMs: number = PATIENCE_MS): Promise<void> {
    await eventually(
      () => this.#qemu?.exitCode ?? undefined,
      () => `${this.name} shuts down:\n${this.console()}`,
      { boundMs },
    );
    await this.powerOn();
  }

  /** Runs a shell script as root in the VM. `stdout` includes stderr. */
  async run(script: string, timeoutMs = PATIENCE_MS): Promise<Ran> {
    const input = `${Buffer.from(script).toString("base64")}\n`;
    const said = await this.#wire.run(["busybox", "nc", this.address, `${SHELL_PORT}`], { input, timeoutMs });
    const [whole, output = "", code = ""] = /^([\s\S]*)\nexit (\d+)\n$/.exec(said.stdout) ?? [];
    if (whole === undefined)
      throw new Error(`${this.name} said nothing whole to "${script}": ${said.stdout}${said.stderr}`);
    return { code: Number(code), stdout: output, stderr: "" };
  }

  /** Runs a script that must succeed, and returns its output. */
  async must(script: string, timeoutMs = PATIENCE_MS): Promise<string> {
    const { code, stdout } = await this.run(script, timeoutMs);
    if (code !== 0) throw new Error(`${this.name}: "${script}" ended with ${code}: ${stdout}`);
    return stdout;
  }

  /** Reruns the script until `wanted` accepts its output. */
  async until(script: string, wanted: (output: string | undefined) => boolean): Promise<string> {
    let last = "";
    return eventually(
      async () => {
        if (this.#qemu?.exitCode !== null) throw new Error(`${this.name} has ended:\n${this.console()}`);
        const said = await this.run(script).catch((error: unknown) => ({ code: -1, stdout: String(error) }));
        last = said.stdout;
        return said.code === 0 && wanted(said.stdout) ? said.stdout : undefined;
      },
      () => `${this.name}: ${script}\n${last}\n${this.console()}`,
      { boundMs: PATIENCE_MS, stepMs: 1000 },
    );
  }

  /** Runs the CLI on the host against this VM's daemon. It must succeed. Returns its output. */
  tsswarm(...words: readonly string[]): Promise<string> {
    return this.#onHost([COMMAND, ...words]);
  }

  /** The same for a bash script that calls `tsswarm`. */
  tsswarmScript(script: string, timeoutMs = PATIENCE_MS): Promise<string> {
    return this.#onHost(["bash", "-c", `PATH=${dirname(COMMAND)}:$PATH; ${script}`], timeoutMs);
  }

  /** Lets the host's CLI also run standalone containers and builds, until the VM reboots. */
  async forwardDockerApi(): Promise<void> {
    const proxy = "/lib/systemd/systemd-socket-proxyd /run/tsswarm/tsswarmd.sock.api";
    await this.must(`systemd-run --socket-property ListenStream=${API_PORT} ${proxy}`);
    const api = `${this.#socket}.docker`;
    this.#forward(api, API_PORT);
    linkSockets({ rpc: this.#socket, api });
  }

  /** The tail of the console output. */
  console(): string {
    return readFileSync(this.#console, "latin1").slice(-CONSOLE_TAIL);
  }

  async close(): Promise<void> {
    for (const proxy of this.#proxies) proxy.close();
    await this.powerOff();
  }

  #forward(socket: string, port: number): void {
    const proxy = createServer((client) => {
      const [program, ...args] = this.#wire.within(["busybox", "nc", this.address, `${port}`]);
      const way = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"] });
      // Either end may close first: a CLI that has its response, or a daemon that is killed.
      for (const stream of [client, way.stdin, way.stdout]) stream.on("error", () => way.kill());
      client.on("close", () => way.kill());
      client.pipe(way.stdin);
      way.stdout.pipe(client);
    });
    this.#proxies.push(proxy.listen(socket));
  }

  async #onHost(words: readonly string[], timeoutMs = PATIENCE_MS): Promise<string> {
    const ran = await runProgram(words, { env: { TSSWARM_HOST: `unix://${this.#socket}` }, timeoutMs });
    if (ran.code !== 0) throw new Error(`${this.name}: ${words.join(" ")} failed: ${ran.stdout}${ran.stderr}`);
    return ran.stdout;
  }

  #qemuWords(options: MachineOptions): readonly string[] {
    const { number, wire, system, program } = options;
    const { qemu, serial } = HARDWARE[system.architecture];
    const kernel = [
      ...[`console=${serial}`, "root=/dev/vda", "rw", "panic=-1", "net.ifnames=0", `systemd.hostname=${this.name}`],
      `ip=${this.address}::${wire.address}:255.255.255.0:${this.name}:eth0:none`,
      // An emulated CPU has no reliable timer to check others against, and needs no mitigations.
      ...["tsc=unstable", "no_timer_check", "mitigations=off", "fsck.mode=skip"],
      // On a busy host, clearing a huge page can stall the emulated CPU until the daemon's watchdog fires.
      "transparent_hugepage=never",
      // QEMU 7.2 can crash Linux 6.12 in cmpxchg16b. HAProxy needs that instruction, so only the kernel goes without.
      "clearcpuid=cx16",
      ...(system.hasSelinux ? ["security=selinux"] : []),
      // These only take time.
      ...["cryptomgr.notests", "modprobe.blacklist=kvm_amd,powernow_k8,acpi_cpufreq,ata_piix,ata_generic"],
    ];
    // Both machines share the program's disk, so writes to it are discarded.
    const shared = program === undefined ? [] : [`${program},snapshot=on`];
    const disks = [diskOf(options), ...shared].flatMap((file, index) => [
      ...["-drive", `file=${file},if=none,id=d${index},format=raw,cache=unsafe`],
      ...["-device", `virtio-blk-pci,drive=d${index}`],
    ]);
    return [
      ...[...qemu, "-accel", "tcg,thread=multi", "-m", "1024"],
      ...["-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", "-serial", `file:${this.#console}`],
      ...["-kernel", system.kernel, "-initrd", system.initrd, "-append", kernel.join(" ")],
      ...disks,
      ...["-device", "virtio-rng-pci", "-netdev", `tap,id=n0,ifname=${tapOf(number)},script=no,downscript=no`],
      ...["-device", `virtio-net-pci,romfile=,netdev=n0,mac=52:54:00:00:00:${String(number).padStart(2, "0")}`],
    ];
  }
}
