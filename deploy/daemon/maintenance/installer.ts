// Starts and directs the script that installs a package and goes back without the daemon's help. They communicate through
// the files in STATE/installer. One release's script meets another's daemon, so no file may change its meaning:
//
//   id, run.sh, next, previous   The upgrade, the script and the packages
//   started, installed           The script began to install; it has synced the files and started the daemon
//   verdict                      A symlink to "confirmed" or to the script's reason to go back. It is never replaced.
//   rollback                     The daemon's reason to go back, which overrides a confirmation
//   failure, retry               The output of the failed installation, and of the latest failed rollback
//   rolled-back                  The previous package is synced, and its daemon has started

import { execFile } from "node:child_process";
import { link, mkdir, readFile, readlink, rename, rm, symlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { causedBy, invalid, preconditionError, unlessErrno } from "../../../proto/base/errors.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { PROGRAMS } from "./installer-package.ts";
import { installerScript, installerUnit } from "./installer-script.ts";

const UNIT = "tsswarm-upgrade.service";
const CONFIRMED = "confirmed";
const COMMAND_MS = 120_000;
const OUTPUT_MAX = 400;

export interface InstallerOptions {
  readonly stateDir: string;
  readonly programs?: string;
  readonly unitDir?: string;
}

export interface Installation {
  readonly id: string;
  readonly format: string;
  /** Verified packages on the file system of the state directory. */
  readonly next: string;
  readonly previous: string;
  /** Limits the installation, and then the wait for the confirmation. */
  readonly timeoutMs: number;
}

export interface InstallerStatus {
  readonly id: string;
  /** A package's daemon starts while the phase is still "installing" or "rolling-back". */
  readonly phase: "installing" | "installed" | "confirmed" | "rolling-back" | "rolled-back";
  readonly error: string;
}

/** Every call can be repeated, but calls must not overlap. */
export class Installer {
  readonly #dir: string;
  /** The directory's name while it is created or deleted. */
  readonly #partial: string;
  readonly #programs: string;
  readonly #unit: string;

  constructor({ stateDir, programs = PROGRAMS, unitDir }: InstallerOptions) {
    this.#dir = resolve(stateDir, "installer");
    this.#partial = `${this.#dir}.tmp`;
    this.#programs = programs;
    this.#unit = join(unitDir ?? process.env["SYSTEMD_UNIT_PATH"]?.split(":")[0] ?? "/etc/systemd/system", UNIT);
  }

  async start(installation: Installation): Promise<void> {
    const current = await this.#read("id");
    if (current === undefined) await this.#create(installation);
    else if (current !== installation.id) throw preconditionError(`upgrade ${current} is not finished on this node`);
    await run("systemctl", "start", UNIT);
  }

  async status(): Promise<InstallerStatus | undefined> {
    const id = await this.#read("id");
    if (id === undefined) return undefined;
    const verdict = await readlink(join(this.#dir, "verdict")).catch(unlessMissing);
    const reason = verdict === undefined || verdict === CONFIRMED ? await this.#read("rollback") : verdict;
    if (reason === undefined) {
      if (verdict === CONFIRMED) return { id, phase: "confirmed", error: "" };
      return { id, phase: (await this.#read("installed")) === undefined ? "installing" : "installed", error: "" };
    }
    const error = reason + excerpt(": ", await this.#read("failure"));
    if ((await this.#read("rolled-back")) !== undefined) return { id, phase: "rolled-back", error };
    const retry = excerpt("; the rollback failed and will be retried: ", await this.#read("retry"));
    return { id, phase: "rolling-back", error: error + retry };
  }

  /** Returns false if the package is not installed yet, or the node goes back. */
  async confirm(): Promise<boolean> {
    if ((await this.status())?.phase === "installed")
      await symlink(CONFIRMED, join(this.#dir, "verdict")).catch(unlessErrno("EEXIST"));
    if ((await this.status())?.phase !== "confirmed") return false;
    await syncDirectory(this.#dir);
    return true;
  }

  /** An installation in progress completes first. */
  async rollBack(reason: string): Promise<void> {
    const phase = (await this.status())?.phase;
    if (phase === undefined || phase === "rolled-back") return;
    if (phase !== "rolling-back") await writeAtomic(join(this.#dir, "rollback"), reason, { sync: true });
    await run("systemctl", "start", UNIT);
  }

  /** Keeps the installed package, and removes the script and its unit. */
  async finish(): Promise<void> {
    const status = await this.status();
    if (status !== undefined) {
      if (status.phase !== "confirmed" && status.phase !== "rolled-back")
        throw preconditionError(`upgrade ${status.id} is neither confirmed nor rolled back on this node`);
      // Deleting the files one by one could leave an upgrade that has lost its confirmation.
      await rename(this.#dir, this.#partial);
      await syncDirectory(dirname(this.#dir));
    }
    if ((await readTextIfExists(this.#unit)) !== undefined) {
      await run("systemctl", "disable", "--now", UNIT);
      await rm(this.#unit);
    }
    await rm(this.#partial, { recursive: true, force: true });
  }

  async #create({ id, format, next, previous, timeoutMs }: Installation): Promise<void> {
    if (format !== "deb" && format !== "rpm" && format !== "archive")
      throw invalid(`invalid package format "${format}": use deb, rpm or archive`);
    await this.finish();
    const dir = this.#partial;
    const bootId = (await readFile("/proc/sys/kernel/random/boot_id", "utf8")).trim();
    const script = installerScript({ format, programs: this.#programs, timeoutMs, bootId });
    await mkdir(dir, { mode: 0o700 });
    await link(next, join(dir, "next"));
    await link(previous, join(dir, "previous"));
    await writeAtomic(join(dir, "id"), id, { sync: false });
    await writeAtomic(join(dir, "run.sh"), script, { sync: false });
    await writeAtomic(this.#unit, installerUnit(this.#dir), { sync: "data", mode: 0o644 });
    await run("systemctl", "enable", UNIT);
    // Invariant: everything that a rollback at boot needs is on disk before the script can run.
    await run("sync", "-f", dir, this.#unit);
    await rename(dir, this.#dir);
    await syncDirectory(dirname(this.#dir));
  }

  #read(name: string): Promise<string | undefined> {
    return readTextIfExists(join(this.#dir, name));
  }
}

function excerpt(prefix: string, output = ""): string {
  const line = output.replaceAll(/\s+/g, " ");
  return line === "" ? "" : `${prefix}${line.length > OUTPUT_MAX ? "..." : ""}${line.slice(-OUTPUT_MAX)}`;
}

async function run(program: string, ...args: readonly string[]): Promise<void> {
  await promisify(execFile)(program, args, { timeout: COMMAND_MS }).catch((error: unknown) => {
    throw causedBy(error, "Unavailable", `cannot manage ${UNIT}`);
  });
}
