// The node's audit log. Each kind of entry has its own file, and each user's denials are rate-limited, so that a flood
// of one kind cannot push out the others.

import { join } from "node:path";
import type { AuditedChange } from "../../../../manager/index.ts";
import { BoundedMap } from "../../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { errorText } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { AuditEntry, type ReadAuditRequest, type ReadAuditResponse } from "../../../../proto/gen/audit.ts";
import { type FilterTable, compileFilters } from "../../../../proto/model/filters.ts";
import { isCallerNamed, splitAuthor } from "../../../../proto/model/users/user.ts";
import type { Caller } from "../../../../proto/rpc/caller.ts";
import { paginate } from "../../../../proto/rpc/pages.ts";
import { AuditFile } from "./file.ts";

export const FILE_BYTES_MAX: number = 4 * 1024 * 1024;
export const DENIALS_PER_MINUTE_MAX = 30;
const TEXT_LENGTH_MAX = 512;
const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const CLIENTS_MAX = 4_096;
const DAY_MS = 86_400_000;

/** Deployers can make changes only in stacks and on nodes, so theirs never push out those of users or settings. */
const FILES = ["execs", "denials", "reads", "sign-ins", "cluster-changes", "stack-changes", "node-changes"] as const;
type FileName = (typeof FILES)[number];

const FILTERS: FilterTable<AuditEntry> = {
  // A call through `--node` is made under its author's name, such as "root on m1".
  user: (value) => (entry) =>
    [entry.user, splitAuthor(entry.user).user].some(isCallerNamed(value)) || entry.user.startsWith(`${value} (`),
  action: (value) => (entry) => entry.action === value,
  target: (value) => (entry) => entry.target === value || entry.target.split(" ").includes(value),
};

export interface AuditLogOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Action = Pick<AuditEntry, "action" | "target" | "detail">;

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #files: Readonly<Record<FileName, AuditFile>>;
  /** By user, in the current minute. */
  readonly #denialCounts = new Map<string, number>();
  #minute = 0;
  /** The users who have listed the alerts on the current day. */
  readonly #alertReaders = new Set<string>();
  #day = 0;
  /** When each client's connection was last recorded. */
  readonly #clients = new BoundedMap<string, number>(CLIENTS_MAX);

  constructor(options: AuditLogOptions) {
    this.#options = options;
    const open = (name: FileName): AuditFile =>
      new AuditFile(join(options.stateDir, "audit", `${name}.jsonl`), FILE_BYTES_MAX);
    this.#files = Object.fromEntries(FILES.map((name) => [name, open(name)])) as Record<FileName, AuditFile>;
  }

  /** Call it before the command starts. Without a program, the entry is an attach. Never rejects. */
  exec(caller: Caller, target: string, program: string | undefined): Promise<void> {
    const action = program === undefined ? "attach" : "exec";
    return this.#write("execs", caller, { action, target, detail: program ?? "" });
  }

  /** Records another kind of access to a task or its data. Never rejects. */
  access(caller: Caller, action: Action): Promise<void> {
    return this.#write("execs", caller, action);
  }

  /** Records a change of this node's containers, images, volumes or networks. Never rejects. */
  nodeChange(user: string, action: Action): Promise<void> {
    return this.#write("node-changes", { kind: "local", user }, action);
  }

  /** Records a request that changes or exposes the whole cluster. Never rejects. */
  operation(caller: Caller, action: Action): Promise<void> {
    return this.#write("cluster-changes", caller, action);
  }

  /** Never rejects. */
  clusterChange({ isInStack, user, ...entry }: AuditedChange): Promise<void> {
    return this.#write(isInStack ? "stack-changes" : "cluster-changes", { kind: "local", user }, entry);
  }

  /** Never rejects. */
  listing(caller: Caller, target: string): Promise<void> {
    return this.#write("reads", caller, { action: "list", target, detail: "" });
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
    return this.#write("sign-ins", caller, { action: "sign-in", target, detail: "" });
  }

  /** Records a client once per hour and host, because every command connects again. Never rejects. */
  async connection(caller: Caller, target: string, host: string): Promise<void> {
    const key = JSON.stringify([nameOf(caller), caller.kind === "user" && caller.keyHash, host]);
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - (this.#clients.get(key) ?? -Infinity) < HOUR_MS) return;
    this.#clients.set(key, nowMs);
    await this.#write("sign-ins", caller, { action: "sign-in", target, detail: "", address: host });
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
    await this.#write("denials", caller, { action: "denied", target: call, detail });
  }

  async *read({ filters, sinceMs, untilMs }: ReadAuditRequest): AsyncGenerator<ReadAuditResponse> {
    const matches = compileFilters(filters, FILTERS);
    const found = (await Array.fromAsync(Object.values(this.#files), (file) => file.read()))
      .flat()
      .filter((entry) => entry.atMs >= sinceMs && (untilMs === 0 || entry.atMs <= untilMs) && matches(entry))
      .sort((a, b) => a.atMs - b.atMs);
    for (const entries of paginate(found, AuditEntry)) yield { entries };
  }

  /** Users' entries also go to the daemon's log, and so does any that cannot be written: a full disk blocks nobody. */
  async #write(file: FileName, caller: Caller, entry: Action & Partial<AuditEntry>): Promise<void> {
    const { clock, logger } = this.#options;
    const { action, address = caller.kind === "local" ? "" : caller.addr, detail, target } = entry;
    const fields = { action, user: nameOf(caller), address, target: clip(target), detail: clip(detail) };
    // A change of the cluster names a node unless a user made it.
    if (caller.kind === "user" || entry.node === "") logger.info("audit", fields);
    await this.#files[file]
      .append(AuditEntry.create({ atMs: clock.now(), ...entry, ...fields }))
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
