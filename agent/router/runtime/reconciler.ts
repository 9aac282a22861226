// Brings HAProxy to a table: writes the files, reloads only if it must, and sends the difference as commands.

import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import type { ListedCertificate } from "../config/certificates.ts";
import { layoutOf, renderConfig } from "../config/config-file.ts";
import { dashboardOf } from "../config/dashboard.ts";
import { type Plan, planRouting } from "../config/plan.ts";
import { type Settings, settingsOf } from "../config/settings.ts";
import { readTable } from "../traffic/statistics.ts";
import type { Problem } from "../problems.ts";
import type { RouterOptions, RoutingTable } from "../types.ts";
import { BackendAssignment } from "./backends.ts";
import { addCertificate, removeCertificate, setDefaultCertificate } from "./certificate-commands.ts";
import { type RetiredServer, isCleanup, retiredServers, takeChanges } from "./changes.ts";
import { ConfigFiles } from "./files.ts";
import { portProblem, wildcardAddresses } from "./ports.ts";
import { type WorkerState, readState } from "./state.ts";
import { Worker } from "./worker.ts";

const RELOAD_RETRY_MS = 10_000;
const HANDOVER = { pollMs: 20, pollsMax: 100 };
/** A request that has just found its route still reads the entries that the route referred to. */
const CLEANUP_DELAY_MS = 50;
const DELETIONS_MAX = 200;

export interface ReconcilerOptions extends RouterOptions {
  /** A worker forgets its stick tables when it is replaced, and may exit at once. */
  readonly beforeReload: (worker: Worker) => Promise<void>;
}

export interface Desired {
  readonly table: RoutingTable;
  readonly draining: boolean;
}

export interface Applied {
  readonly pid: number;
  readonly plan: Plan;
  /** False if some routes have no backend. */
  readonly isComplete: boolean;
  /** Why the settings or some routes are not served. Another attempt may succeed. */
  readonly obstacle: string | undefined;
  /** Entries that are not served until they change. */
  readonly problems: readonly Problem[];
}

export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #files: ConfigFiles;
  /** HAProxy's reasons for rejecting certificates, by path. */
  readonly #rejected = new Map<string, Problem>();
  #addresses: readonly string[] | undefined;
  #state: WorkerState | undefined;
  #retired: readonly RetiredServer[] = [];
  #failedReload: { readonly atMs: number; readonly digest: string; readonly reason: string } | undefined;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#files = new ConfigFiles(options.process.directory);
    this.#addresses = options.listenAddresses;
  }

  /** Backends with servers that get no new requests. */
  withdrawnBackends(): string[] {
    const backends = [...(this.#state?.servers ?? [])];
    return backends.flatMap(([backend, servers]) => (servers.values().some(({ enabled }) => !enabled) ? backend : []));
  }

  /** Throws if no worker serves the table. `pid` is the current worker's. */
  async apply(desired: Desired, pid: number | undefined, signal: AbortSignal): Promise<Applied> {
    try {
      return await this.#apply(desired, pid, signal);
    } catch (error) {
      this.#state = undefined;
      this.#retired = [];
      throw error;
    }
  }

  /** Deletes retired servers, and returns the names of those that had no connections left and are gone. */
  async deleteRetired(isIdle: (name: string) => boolean, signal: AbortSignal): Promise<string[]> {
    const state = this.#state;
    if (state === undefined) return [];
    const worker = new Worker(this.#options.process, state.pid, signal);
    const deleted = new Set<string>();
    for (const { backend, name } of this.#retired.filter((one) => isIdle(one.name)).slice(0, DELETIONS_MAX)) {
      const response = await worker.send(`del server ${backend}/${name}`);
      if (!/Server deleted|No such server/.test(response)) continue;
      deleted.add(name);
      state.servers.get(backend)?.delete(name);
      if (state.servers.get(backend)?.size === 0) state.servers.delete(backend);
      this.#retired = this.#retired.filter((one) => one.backend !== backend || one.name !== name);
    }
    await worker.query([...deleted].map((name) => `clear table latency key ${name}`));
    return [...deleted];
  }

  async #apply(desired: Desired, pid: number | undefined, signal: AbortSignal): Promise<Applied> {
    const { process } = this.#options;
    if (pid === undefined || this.#state?.pid !== pid) {
      await this.#files.reset();
      this.#state = pid === undefined ? undefined : await readState(new Worker(process, pid, signal));
    }
    const before = this.#state;
    // An adopted worker that cannot be replaced keeps its files, because it could not restart with new ones.
    if (before !== undefined) await process.checkVersion(before.version, signal);
    const { portInUse, settings } = await this.#settings(desired.table);
    let obstacle = portInUse;
    const busy = await this.#busyBackends(signal);
    const assignment = new BackendAssignment(before, busy);
    let plan = planRouting({ ...desired, backendFor: (identity) => assignment.backendFor(identity) });
    const layout = layoutOf(settings, assignment.countFor(before?.layout?.backendCount ?? 0));
    await this.#files.writeRouting(renderConfig(settings, layout, plan), plan.maps, settings.dashboard?.files);

    let state = before;
    let isComplete = true;
    if (state?.layout?.digest !== layout.digest || state.layout.backendCount !== layout.backendCount) {
      if (state === undefined)
        await this.#files.writeCertificates(certificatesToServe(plan, await this.#files.storedCertificates()));
      else await this.#applyCertificates(state, plan, signal);
      const loaded = await this.#load(layout.digest, signal);
      if (typeof loaded !== "string") state = loaded;
      else if (state?.layout === undefined) {
        // Another binary may reject a certificate that the last one accepted. The next attempt adds them one by one.
        await this.#files.writeCertificates([]);
        throw preconditionError(loaded);
      } else {
        // The worker keeps serving, so it must still follow the tasks.
        const { backendCount } = state.layout;
        const limited = new BackendAssignment(state, busy);
        plan = planRouting({ ...desired, backendFor: (identity) => limited.backendFor(identity, backendCount) });
        isComplete = backendCount === layout.backendCount;
        obstacle = loaded;
      }
    }
    this.#state = state;
    await this.#applyCertificates(state, plan, signal);
    await this.#applyChanges(state, plan, signal);
    this.#retired = retiredServers(state, plan);
    return { pid: state.pid, plan, isComplete, obstacle, problems: [...plan.problems, ...this.#rejected.values()] };
  }

  async #applyChanges(state: WorkerState, plan: Plan, signal: AbortSignal): Promise<void> {
    const worker = new Worker(this.#options.process, state.pid, signal);
    const changes = takeChanges(state, plan);
    await worker.change(changes.filter((command) => !isCleanup(command)));
    const cleanup = changes.filter(isCleanup);
    if (cleanup.length > 0) await this.#options.clock.sleep(CLEANUP_DELAY_MS, signal);
    await worker.change(cleanup);
    const pem = this.#files.defaultPem();
    if (pem === undefined || pem === state.defaultPem) return;
    await setDefaultCertificate(worker, pem);
    state.defaultPem = pem;
  }

  /** Keeps the current ports while the new ones are in use. */
  async #settings(
    table: RoutingTable,
  ): Promise<{ readonly settings: Settings; readonly portInUse: string | undefined }> {
    const addresses = (this.#addresses ??= await wildcardAddresses());
    const { confinement } = this.#options.process;
    const settings = settingsOf(table.router?.config, { addresses, confinement, dashboard: dashboardOf(table) });
    const own = this.#state?.layout;
    const portInUse = await portProblem(settings, own);
    const bound = portInUse === undefined ? settings : own;
    this.#options.onPorts?.(bound === undefined ? [] : [bound.httpPort, bound.httpsPort]);
    if (portInUse === undefined) return { settings, portInUse };
    if (own === undefined) throw preconditionError(portInUse);
    return { settings: { ...settings, httpPort: own.httpPort, httpsPort: own.httpsPort }, portInUse };
  }

  /** Backends with held requests, which have no server to show that they are in use. */
  async #busyBackends(signal: AbortSignal): Promise<string[]> {
    if (this.#state === undefined) return [];
    const worker = new Worker(this.#options.process, this.#state.pid, signal);
    return [...(await readTable(worker, ["held data.conn_cur gt 0"])).keys()];
  }

  /** Returns the new worker's state, or the reason why there is none. */
  async #load(digest: string, signal: AbortSignal): Promise<WorkerState | string> {
    const { clock, logger, process } = this.#options;
    const failed = this.#failedReload;
    if (failed?.digest === digest && clock.monotonicMs() - failed.atMs < RELOAD_RETRY_MS) return failed.reason;
    if (this.#state !== undefined) await this.#options.beforeReload(new Worker(process, this.#state.pid, signal));
    try {
      await process.load(signal);
    } catch (error) {
      if (signal.aborted || error instanceof AssertionError) throw error;
      this.#failedReload = { atMs: clock.monotonicMs(), digest, reason: errorText(error) };
      return errorText(error);
    }
    this.#failedReload = undefined;
    const { current } = await process.workers(signal);
    if (current === undefined) throw unavailable("HAProxy exited right after it started");
    logger.debug("HAProxy has a new worker", { pid: current });
    const worker = new Worker(process, current, signal);
    // If the socket keeps failing, reading the state throws the reason.
    const ownsSocket = (): Promise<boolean> => worker.ownsSocket().catch(() => false);
    for (let poll = 0; poll < HANDOVER.pollsMax && !(await ownsSocket()); poll++)
      await clock.sleep(HANDOVER.pollMs, signal);
    return readState(worker);
  }

  /** A host's new certificate is added before its old one is removed. */
  async #applyCertificates(state: WorkerState, plan: Plan, signal: AbortSignal): Promise<void> {
    const worker = new Worker(this.#options.process, state.pid, signal);
    for (const path of this.#rejected.keys()) if (!plan.certificates.has(path)) this.#rejected.delete(path);
    for (const [path, file] of plan.certificates) {
      if (state.certificates.has(path) || this.#rejected.has(path)) continue;
      const reason = await addCertificate(worker, file);
      if (reason === undefined) state.certificates.set(path, file.host);
      else
        this.#rejected.set(path, {
          host: file.host,
          message: withCause(`cannot serve the certificate for ${file.host}`, `${reason}; replace the certificate`),
        });
    }
    const served = certificatesToServe(plan, state.certificates);
    await this.#files.writeCertificates(served);
    const paths = new Set(served.map(({ path }) => path));
    for (const path of state.certificates.keys()) {
      if (paths.has(path)) continue;
      await removeCertificate(worker, path);
      state.certificates.delete(path);
    }
  }
}

/** `accepted` has hosts by path. A host keeps its previous certificate until HAProxy accepts the replacement. */
function certificatesToServe(plan: Plan, accepted: ReadonlyMap<string, string>): ListedCertificate[] {
  const byHost = new Map<string, ListedCertificate>();
  for (const [path, host] of accepted) if (plan.securedHosts.has(host)) byHost.set(host, { path, host });
  for (const [path, file] of plan.certificates) if (accepted.has(path)) byHost.set(file.host, file);
  return [...byHost.values()];
}
