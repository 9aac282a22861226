// The volume plugins of this node: which of them respond, and calls to them with time limits. It has no timer of its
// own. Plugins are probed when something needs to know about them.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { PLUGIN_GUIDE } from "../../../proto/model/volume/drivers.ts";
import { VOLUMES_MAX, isVolumeName } from "../../../proto/model/volume/volume.ts";
import { type PluginCall, type PluginReply, callPlugin, fieldOf } from "./client.ts";
import { findSockets } from "./sockets.ts";

const PROBE_MS_MAX = 5_000;
/** How long work that does not depend on a plugin waits for one. */
const GLANCE_MS_MAX = 2_000;
/** How long a node waits for a probe before it describes itself. */
const DESCRIBE_MS_MAX = 500;
/** As in Docker. */
const CALL_MS_MAX = 120_000;
/** How long a plugin that has stopped responding counts as restarting. */
const RESTART_MS_MAX = 60_000;
const RETRY_MS = 500;
const HANGS = "the plugin does not respond";

export interface PluginsOptions {
  readonly dirs: readonly string[];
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
  scope?: string;
}

export class VolumePlugins {
  readonly options: PluginsOptions;
  readonly #plugins = new Map<string, Plugin>();

  constructor(options: PluginsOptions) {
    this.options = options;
  }

  /** The sorted names of the plugins that respond or are restarting. */
  async drivers(): Promise<readonly string[]> {
    await this.#refresh(DESCRIBE_MS_MAX);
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
        throw new SwarmError("Unavailable", message);
      }
      await clock.sleep(RETRY_MS, parent);
    }
  }

  /** The volumes of the plugins that respond promptly. */
  async list(signal: AbortSignal): Promise<readonly PluginVolume[]> {
    const replies = await this.#queryAll({ method: "VolumeDriver.List" }, signal);
    return replies.flatMap(({ driver, reply }) => {
      const volumes: readonly unknown[] = Array.isArray(reply["Volumes"]) ? reply["Volumes"] : [];
      const names = volumes.slice(0, VOLUMES_MAX).map((volume) => fieldOf(volume, "Name"));
      return names.flatMap((name) => (typeof name === "string" && isVolumeName(name) ? { name, driver } : []));
    });
  }

  /** The plugin that has a volume of that name, among those that respond promptly. */
  async ownerOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    if (!isVolumeName(name)) return undefined;
    const replies = await this.#queryAll({ method: "VolumeDriver.Get", body: { Name: name } }, signal);
    return replies.find(({ reply }) => fieldOf(reply["Volume"], "Name") === name)?.driver;
  }

  async #queryAll(
    call: Omit<PluginCall, "driver">,
    signal: AbortSignal,
  ): Promise<readonly { readonly driver: string; readonly reply: PluginReply }[]> {
    await abortable(this.#refresh(GLANCE_MS_MAX), signal);
    const query = async ([driver, plugin]: readonly [string, Plugin]): Promise<
      { driver: string; reply: PluginReply }[]
    > => {
      try {
        return [{ driver, reply: await this.#send({ ...call, driver }, { plugin, ms: GLANCE_MS_MAX }, signal) }];
      } catch (error) {
        signal.throwIfAborted();
        // An error response is how a plugin says that it has no such volume.
        if (!isSwarmError(error, "FailedPrecondition"))
          this.options.logger.warn("ignoring the volumes of a plugin", { driver, error: errorText(error) });
        return [];
      }
    };
    return (await Promise.all([...this.#plugins].filter(([name]) => this.responds(name)).map(query))).flat();
  }

  /** Probes every plugin, and waits briefly for those that have not already failed by hanging. */
  async #refresh(waitMs: number): Promise<void> {
    const probes = [...(await this.#scan())].flatMap(([name, plugin]) => {
      const probe = this.#probe(name, plugin);
      return plugin.problem === HANGS ? [] : [probe];
    });
    if (probes.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const cancel = this.options.clock.after(waitMs, () => resolve(undefined));
    await Promise.race([promise, Promise.all(probes)]).finally(cancel);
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
        throw new SwarmError("Unavailable", "the plugin is not a volume driver");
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
