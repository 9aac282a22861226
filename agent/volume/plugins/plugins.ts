// The volume plugins of this node: which of them respond, and calls to them with time limits. It has no timer of its
// own. Plugins are probed when something needs to know about them.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError, rewrap, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PLUGIN_GUIDE } from "../../../proto/model/volume/drivers.ts";
import { VOLUMES_MAX, isVolumeName } from "../../../proto/model/volume/volume.ts";
import { type PluginCall, type PluginReply, callPlugin, fieldOf } from "./client.ts";
import { ListedVolumes } from "./listed.ts";
import { findSockets } from "./sockets.ts";

const PROBE_MS_MAX = 5_000;
/** How long work that does not depend on a plugin waits for one. A plugin that has missed this is not waited for again. */
const GLANCE_MS_MAX = 500;
/** How often a node that describes itself also lists a plugin's volumes. */
const LIST_PERIOD_MS = 60_000;
/** As in Docker. */
const CALL_MS_MAX = 120_000;
/**
 * How long a plugin that has stopped responding counts as restarting. It stays in the node's description meanwhile,
 * because every change of the description opens a new session.
 */
const RESTART_MS_MAX = 60_000;
const RETRY_MS = 500;
const HANGS = "the plugin does not respond";

export interface PluginsOptions {
  readonly dirs: readonly string[];
  /** Stores the names of their volumes. */
  readonly file: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts when the daemon stops. */
  readonly signal: AbortSignal;
}

export interface PluginVolume {
  readonly name: string;
  readonly driver: string;
}

interface Plugin {
  socket: string;
  probe?: Promise<void> | undefined;
  /** Why the last probe failed. */
  problem?: string | undefined;
  /** Monotonic. */
  respondedMs?: number;
  listing?: Promise<void> | undefined;
  /** Monotonic. */
  listedMs?: number;
  /** It has missed a glance and has not caught up. */
  isLate?: boolean;
  scope?: string;
}

export class VolumePlugins {
  readonly options: PluginsOptions;
  readonly #plugins = new Map<string, Plugin>();
  readonly #listed: ListedVolumes;

  constructor(options: PluginsOptions) {
    this.options = options;
    this.#listed = new ListedVolumes(options.file, options.logger);
  }

  open(): Promise<void> {
    return this.#listed.load();
  }

  /** The sorted names of the plugins that respond or are restarting. */
  async drivers(): Promise<readonly string[]> {
    await this.#glance(LIST_PERIOD_MS);
    return [...this.#plugins].flatMap(([name, plugin]) => (this.#isRecent(plugin) ? name : [])).sort();
  }

  /** Whether it responded to its last probe. */
  responds(driver: string): boolean {
    const plugin = this.#plugins.get(driver);
    return plugin?.respondedMs !== undefined && plugin.problem === undefined;
  }

  scopeOf(driver: string): string {
    return this.#plugins.get(driver)?.scope ?? "local";
  }

  socketOf(driver: string): string | undefined {
    return this.#plugins.get(driver)?.socket;
  }

  /** Waits for a plugin that is restarting. Throws FailedPrecondition only for the plugin's own error. */
  async call(call: PluginCall, parent: AbortSignal): Promise<PluginReply> {
    const { clock, dirs } = this.options;
    const { driver } = call;
    for (;;) {
      const plugin = (await this.#scan()).get(driver);
      if (plugin !== undefined) await abortable(this.#probe(driver, plugin), parent);
      if (plugin !== undefined && this.responds(driver)) return this.#send(call, { plugin, ms: CALL_MS_MAX }, parent);
      if (plugin === undefined || !this.#isRecent(plugin)) {
        const problem = plugin?.problem ?? `there is no ${driver}.sock in ${dirs[0] ?? ""}`;
        const message = `volume driver ${driver} is not available on this node: ${problem}; start the plugin (${PLUGIN_GUIDE})`;
        throw unavailable(message);
      }
      await clock.sleep(RETRY_MS, parent);
    }
  }

  /** A plugin that does not respond promptly contributes its last list. */
  async list(signal: AbortSignal): Promise<readonly PluginVolume[]> {
    await abortable(this.#glance(0), signal);
    return [...this.#plugins.keys()].flatMap((driver) => this.#listed.of(driver).map((name) => ({ name, driver })));
  }

  /** The plugin whose last list had the name. */
  lastOwnerOf(name: string): string | undefined {
    return this.#listed.ownerOf(name);
  }

  /** The plugin that has a volume of that name. Only a plugin that has listed the name is waited for, and must respond. */
  async ownerOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    if (!isVolumeName(name)) return undefined;
    const driver = this.lastOwnerOf(name);
    if (driver === undefined) await abortable(this.#glance(0), signal);
    else await this.#confirm({ name, driver }, signal);
    return this.lastOwnerOf(name);
  }

  /** Records that the plugin has removed the volume. */
  forget({ driver, name }: PluginVolume): Promise<void> {
    const others = this.#listed.of(driver).filter((each) => each !== name);
    return this.#listed.set(driver, others);
  }

  /** The plugins that did not respond to the last probe, or are late. */
  silent(): readonly string[] {
    return [...this.#plugins].flatMap(([name, { isLate }]) => (isLate === true || !this.responds(name) ? name : []));
  }

  async #confirm({ driver, name }: PluginVolume, signal: AbortSignal): Promise<void> {
    const reply = await this.call({ driver, method: "VolumeDriver.List" }, signal).catch((error: unknown) => {
      if (signal.aborted || !isSwarmError(error)) throw error;
      const fix = `to use an empty local volume instead, run "tsswarm volume create -d local ${name}"`;
      const message = `volume ${name} belongs to plugin ${driver}: ${error.message}; ${fix}`;
      throw rewrap(error, message);
    });
    await this.#listed.set(driver, namesIn(reply));
  }

  /** Probes every plugin, renews the lists that have reached `ageMs`, and waits briefly for those that are not late. */
  async #glance(ageMs: number): Promise<void> {
    const awaited = new Set<Plugin>();
    const updates = [...(await this.#scan())].flatMap(([driver, plugin]) => {
      const update = this.#update(driver, plugin, ageMs);
      if (plugin.isLate === true) return [];
      awaited.add(plugin);
      return [update.then(() => awaited.delete(plugin))];
    });
    if (updates.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const cancel = this.options.clock.after(GLANCE_MS_MAX, () => {
      for (const plugin of awaited) plugin.isLate = true;
      resolve(undefined);
    });
    await Promise.race([promise, Promise.all(updates)]).finally(cancel);
  }

  /** At most one list is in progress per plugin. Never rejects. */
  async #update(driver: string, plugin: Plugin, ageMs: number): Promise<void> {
    const { clock, logger, signal } = this.options;
    const list = async (): Promise<void> => {
      const reply = await this.#send({ driver, method: "VolumeDriver.List" }, { plugin, ms: CALL_MS_MAX }, signal);
      await this.#listed.set(driver, namesIn(reply));
      plugin.listedMs = clock.monotonicMs();
      plugin.isLate = false;
    };
    await this.#probe(driver, plugin);
    const isDue = plugin.isLate === true || clock.monotonicMs() - (plugin.listedMs ?? -Infinity) >= ageMs;
    if (!this.responds(driver) || !isDue) return;
    plugin.listing ??= list()
      .catch((error: unknown) => {
        if (!signal.aborted) logger.warn("failed to list a plugin's volumes", { driver, error: errorText(error) });
      })
      .finally(() => (plugin.listing = undefined));
    await plugin.listing;
  }

  async #scan(): Promise<ReadonlyMap<string, Plugin>> {
    const sockets = await findSockets(this.options.dirs);
    for (const [name, plugin] of this.#plugins)
      if (!sockets.has(name) && !this.#isRecent(plugin)) this.#plugins.delete(name);
    for (const [name, socket] of sockets)
      this.#plugins.set(name, Object.assign(this.#plugins.get(name) ?? {}, { socket }));
    return this.#plugins;
  }

  /** At most one is in progress per plugin. Never rejects. */
  #probe(driver: string, plugin: Plugin): Promise<void> {
    const { clock, signal } = this.options;
    const send = (method: string): Promise<PluginReply> =>
      this.#send({ driver, method }, { plugin, ms: PROBE_MS_MAX }, signal);
    const probe = async (): Promise<void> => {
      const { Implements: kinds } = await send("Plugin.Activate");
      if (!Array.isArray(kinds) || !kinds.includes("VolumeDriver"))
        throw unavailable("the plugin is not a volume driver");
      // Plugins need not implement this method.
      plugin.scope ??= await send("VolumeDriver.Capabilities").then(
        (reply) => (fieldOf(reply["Capabilities"], "Scope") === "global" ? "global" : "local"),
        () => "local",
      );
      plugin.problem = undefined;
      plugin.respondedMs = clock.monotonicMs();
    };
    plugin.probe ??= probe()
      .catch((error: unknown) => {
        plugin.problem = isSwarmError(error, "DeadlineExceeded") ? HANGS : errorText(error);
      })
      .finally(() => (plugin.probe = undefined));
    return plugin.probe;
  }

  #send(
    call: PluginCall,
    to: { readonly plugin: Plugin; readonly ms: number },
    parent: AbortSignal,
  ): Promise<PluginReply> {
    const limit = {
      clock: this.options.clock,
      ms: to.ms,
      what: `${call.method} of volume plugin ${call.driver}`,
      parent,
    };
    return withDeadline(limit, (signal) => callPlugin(to.plugin.socket, call, signal));
  }

  #isRecent({ respondedMs = -Infinity }: Plugin): boolean {
    return this.options.clock.monotonicMs() - respondedMs < RESTART_MS_MAX;
  }
}

function namesIn({ Volumes: volumes }: PluginReply): readonly string[] {
  const names = Array.isArray(volumes) ? volumes.slice(0, VOLUMES_MAX).map((volume) => fieldOf(volume, "Name")) : [];
  return names.flatMap((name) => (typeof name === "string" && isVolumeName(name) ? name : []));
}
