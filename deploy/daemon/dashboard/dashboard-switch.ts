// Runs the team dashboard while the daemon's flags or the cluster's route ask for it, and restarts it when its settings
// change.

import { isDeepStrictEqual } from "node:util";
import type { GroupManager } from "../../../manager/index.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { Settings } from "../../dashboard/team/messages.ts";
import { type SettingSources, settingsOf } from "./settings.ts";
import { TeamDashboard, type TeamDashboardOptions } from "./team-dashboard.ts";

export interface DashboardSwitchOptions
  extends Omit<TeamDashboardOptions, "files" | "settings">, Omit<SettingSources, "routeOrigins"> {
  readonly route: GroupManager["dashboardRoute"];
}

export class DashboardSwitch {
  readonly #options: DashboardSwitchOptions;
  #current: TeamDashboard | undefined;

  constructor(options: DashboardSwitchOptions) {
    this.#options = options;
  }

  /** Undefined while the dashboard is off. */
  get current(): TeamDashboard | undefined {
    return this.#current;
  }

  /** Rejects only for a bug. */
  async run(signal: AbortSignal): Promise<void> {
    const changed = new Notifier();
    const unsubscribe = this.#options.route.subscribe(() => changed.raise());
    try {
      while (!signal.aborted) await this.#runUntilChanged(changed, signal);
    } finally {
      unsubscribe();
      this.#current = undefined;
    }
  }

  async #runUntilChanged(changed: Notifier, signal: AbortSignal): Promise<void> {
    const settings = this.#settings();
    const dashboard = settings && new TeamDashboard({ ...this.#options, settings, files: this.#options.flags?.files });
    this.#current = dashboard;
    const { route } = this.#options;
    const root = route.rootDigest();
    // The keys for routers are derived from the root CA.
    const hasKeys = (): boolean => route.origins().length === 0 || route.rootDigest() === root;
    const group = new Group(signal);
    if (dashboard !== undefined) group.spawn((stop) => dashboard.run(stop));
    group.spawn(async (stop) => {
      while (isDeepStrictEqual(settings, this.#settings()) && hasKeys()) await changed.wait(stop);
      group.stop();
    });
    await group.join();
  }

  #settings(): Settings | undefined {
    return settingsOf({ ...this.#options, routeOrigins: this.#options.route.origins() });
  }
}
