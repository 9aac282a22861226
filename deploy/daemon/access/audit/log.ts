// The node's audit log. Execs, reads, sign-ins and denials have separate files, and each user's denials are
// rate-limited, so that a flood of denials cannot push out other entries.

import { join } from "node:path";
import type { Clock } from "../../../../proto/base/clock.ts";
import { errorText } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { AuditEntry, type ReadAuditRequest, type ReadAuditResponse } from "../../../../proto/gen/audit.ts";
import { type FilterTable, compileFilters } from "../../../../proto/model/filters.ts";
import { isCallerNamed } from "../../../../proto/model/users/user.ts";
import type { Caller } from "../../../../proto/rpc/caller.ts";
import { paginate } from "../../../../proto/rpc/pages.ts";
import { AuditFile } from "./file.ts";

export const FILE_BYTES_MAX: number = 4 * 1024 * 1024;
export const DENIALS_PER_MINUTE_MAX = 30;
const TEXT_LENGTH_MAX = 512;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

const FILTERS: FilterTable<AuditEntry> = {
  user: (value) => (entry) => isCallerNamed(value)(entry.user),
  action: (value) => (entry) => entry.action === value,
};

export interface AuditLogOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Action = Pick<AuditEntry, "action" | "target" | "detail">;

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #execs: AuditFile;
  readonly #denials: AuditFile;
  readonly #reads: AuditFile;
  readonly #signIns: AuditFile;
  /** By user, in the current minute. */
  readonly #denialCounts = new Map<string, number>();
  #minute = 0;
  /** The users who have listed the alerts on the current day. */
  readonly #alertReaders = new Set<string>();
  #day = 0;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#execs = new AuditFile(join(options.stateDir, "audit", "execs.jsonl"), FILE_BYTES_MAX);
    this.#reads = new AuditFile(join(options.stateDir, "audit", "reads.jsonl"), FILE_BYTES_MAX);
    this.#signIns = new AuditFile(join(options.stateDir, "audit", "sign-ins.jsonl"), FILE_BYTES_MAX);
    this.#denials = new AuditFile(join(options.stateDir, "audit", "denials.jsonl"), FILE_BYTES_MAX);
  }

  /** Call it before the command starts. Without a program, the entry is an attach. Never rejects. */
  exec(caller: Caller, target: string, program: string | undefined): Promise<void> {
    const action = program === undefined ? "attach" : "exec";
    return this.#write(this.#execs, caller, { action, target, detail: program ?? "" });
  }

  /** Records another kind of access to a task or its data. Never rejects. */
  access(caller: Caller, action: Action): Promise<void> {
    return this.#write(this.#execs, caller, action);
  }

  /** Never rejects. */
  listing(caller: Caller, target: string): Promise<void> {
    return this.#write(this.#reads, caller, { action: "list", target, detail: "" });
  }

  /** Records only a user's first listing of a day, because dashboards poll the alerts. Never rejects. */
  async alertListing(caller: Caller): Promise<void> {
    const day = Math.floor(this.#options.clock.monotonicMs() / DAY_MS);
    if (day !== this.#day) this.#alertReaders.clear();
    this.#day = day;
    if (this.#alertReaders.has(nameOf(caller))) return;
    this.#alertReaders.add(nameOf(caller));
    await this.listing(caller, "alerts");
  }

  /** Never rejects. */
  signIn(caller: Caller, target: string): Promise<void> {
    return this.#write(this.#signIns, caller, { action: "sign-in", target, detail: "" });
  }

  /** Never rejects. */
  async denial(caller: Caller, call: string, reason: string): Promise<void> {
    const minute = Math.floor(this.#options.clock.monotonicMs() / MINUTE_MS);
    if (minute !== this.#minute) this.#denialCounts.clear();
    this.#minute = minute;
    const count = (this.#denialCounts.get(nameOf(caller)) ?? 0) + 1;
    this.#denialCounts.set(nameOf(caller), count);
    if (count > DENIALS_PER_MINUTE_MAX + 1) return;
    const detail = count > DENIALS_PER_MINUTE_MAX ? "too many denials: the rest of this minute's are omitted" : reason;
    await this.#write(this.#denials, caller, { action: "denied", target: call, detail });
  }

  async *read({ filters, sinceMs, untilMs }: ReadAuditRequest): AsyncGenerator<ReadAuditResponse> {
    const matches = compileFilters(filters, FILTERS);
    const files = [this.#execs, this.#denials, this.#reads, this.#signIns];
    const found = (await Array.fromAsync(files, (file) => file.read()))
      .flat()
      .filter((entry) => entry.atMs >= sinceMs && (untilMs === 0 || entry.atMs <= untilMs) && matches(entry))
      .sort((a, b) => a.atMs - b.atMs);
    for (const entries of paginate(found, AuditEntry)) yield { entries };
  }

  /** Users' entries also go to the daemon's log, and so does any that cannot be written: a full disk blocks nobody. */
  async #write(file: AuditFile, caller: Caller, { action, detail, target }: Action): Promise<void> {
    const { clock, logger } = this.#options;
    const address = caller.kind === "local" ? "" : caller.addr;
    const fields = { action, user: nameOf(caller), address, target: clip(target), detail: clip(detail) };
    if (caller.kind === "user") logger.info("audit", fields);
    await file
      .append({ atMs: clock.now(), ...fields })
      .catch((error: unknown) =>
        logger.warn("failed to write to the audit log", { ...fields, error: errorText(error) }),
      );
  }
}

function nameOf(caller: Caller): string {
  if (caller.kind === "local") return caller.user ?? "root";
  return caller.kind === "user" ? caller.name : caller.kind;
}

function clip(text: string): string {
  return sanitizeLine(text.slice(0, TEXT_LENGTH_MAX)).toWellFormed();
}
