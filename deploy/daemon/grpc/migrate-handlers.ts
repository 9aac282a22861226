// The Local handlers for `tsswarm migrate`, whose code is loaded on the first call.

import type { AgentComponents } from "../../../agent/index.ts";
import type { MigrateHandlers } from "../../migrate/host/handlers.ts";

export function migrateHandlers(components: AgentComponents, dockerdSocket: string): MigrateHandlers {
  let loaded: Promise<MigrateHandlers> | undefined;
  const host = (): Promise<MigrateHandlers> =>
    (loaded ??= import("../../migrate/host/handlers.ts").then((code) => code.openHandlers(components, dockerdSocket)));
  return {
    async *callDockerd(...args) {
      yield* (await host()).callDockerd(...args);
    },
    async *lockMigration(...args) {
      yield* (await host()).lockMigration(...args);
    },
    loadDockerImage: async (...args) => (await host()).loadDockerImage(...args),
    copyDockerVolume: async (...args) => (await host()).copyDockerVolume(...args),
    inspectDockerFirewall: async (...args) => (await host()).inspectDockerFirewall(...args),
    sharePorts: async (...args) => (await host()).sharePorts(...args),
  };
}
