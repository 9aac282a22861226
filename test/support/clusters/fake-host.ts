// A model of a host's side of an upgrade: it obeys orders, restarts its daemon, and goes back unless it is confirmed.

import {
  type HostOrder,
  HostOrder_Action as Action,
  HostReport,
  HostReport_Progress as Progress,
  type PackageImage,
  type PackageInfo,
} from "../../../proto/gen/maintenance.ts";

export const OLD = "0.4.0-1";
export const NEW = "0.4.1-1";
export type Defect = "checksum" | "crash" | "no containers" | "cannot lead";

export function packageOf(version: string, info: Partial<PackageInfo> = {}): PackageImage {
  const sha256 = "a".repeat(64);
  return { info: { format: "deb", architecture: "amd64", version, ...info }, imageId: `sha256:${sha256}`, sha256 };
}

export class FakeHost {
  version: string = OLD;
  /** What the new package does on this host. */
  defect: Defect | undefined;
  /** Counts the daemon's starts. */
  starts = 0;
  progress: Progress = Progress.NONE;
  readonly #nowMs: () => number;
  readonly #restartMs: () => number;
  #id = "";
  #error = "";
  #upAtMs = 0;
  #deadlineMs = Infinity;

  constructor(times: { readonly nowMs: () => number; readonly restartMs: () => number }) {
    this.#nowMs = times.nowMs;
    this.#restartMs = times.restartMs;
  }

  get isUp(): boolean {
    return this.#nowMs() >= this.#upAtMs && !(this.version === NEW && this.defect === "crash");
  }

  get isOnTrial(): boolean {
    return this.#deadlineMs < Infinity;
  }

  report(): HostReport {
    const state = { maintenanceId: this.#id, progress: this.progress, error: this.#error };
    return HostReport.create({ installed: packageOf(this.version).info, hasPackage: true, hasSystemd: true, ...state });
  }

  tick(): void {
    if (this.#nowMs() >= this.#deadlineMs) this.#goBack("it was not confirmed in time");
    if (!this.isUp || this.progress !== Progress.RESTARTING) return;
    if (this.defect === "no containers") this.#fail("the test container failed");
    else this.progress = Progress.VERIFIED;
  }

  obey(order: HostOrder | undefined): void {
    if (order === undefined || !this.isUp) return;
    const { action, maintenanceId, timeoutMs } = order;
    if (maintenanceId !== this.#id) [this.#id, this.progress, this.#error] = [maintenanceId, Progress.NONE, ""];
    if (action === Action.PREPARE && this.progress === Progress.NONE) {
      if (this.defect === "checksum") this.#fail("the package has another checksum");
      else this.progress = Progress.PREPARED;
    } else if (action === Action.INSTALL && this.progress === Progress.PREPARED) {
      this.#install(NEW);
      [this.progress, this.#deadlineMs] = [Progress.RESTARTING, this.#upAtMs + timeoutMs];
    } else if (action === Action.CONFIRM && this.progress === Progress.VERIFIED)
      [this.progress, this.#deadlineMs] = [Progress.CONFIRMED, Infinity];
    else if (action === Action.ROLL_BACK && this.progress !== Progress.FINISHED) this.#goBack(this.#error);
    else if (action === Action.FINISH && this.progress === Progress.CONFIRMED) this.progress = Progress.FINISHED;
  }

  /** Stops the daemon for this long. */
  stop(ms: number): void {
    this.starts += 1;
    this.#upAtMs = this.#nowMs() + ms;
  }

  cutPower(ms: number): void {
    if (this.isOnTrial) this.#goBack("the host restarted before the confirmation");
    this.stop(ms);
  }

  #fail(error: string): void {
    [this.progress, this.#error] = [Progress.FAILED, error];
  }

  #goBack(error: string): void {
    if (this.version === NEW) this.#install(OLD);
    [this.progress, this.#error, this.#deadlineMs] = [Progress.ROLLED_BACK, error, Infinity];
  }

  #install(version: string): void {
    this.version = version;
    this.stop(this.#restartMs());
  }
}
