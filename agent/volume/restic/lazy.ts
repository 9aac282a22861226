// Loads the restic wrapper on first use, so that a cluster without backups does not pay for it.

import type { Repositories } from "../../../proto/model/volume/repository.ts";
import type { Restic, ResticOptions } from "./restic.ts";

export interface LazyRestic {
  /** Always the same instance, which owns the directory. */
  readonly restic: () => Promise<Restic>;
  readonly repositories: Repositories;
}

export function lazyRestic(options: ResticOptions): LazyRestic {
  let instance: Restic | undefined;
  let operations: Repositories | undefined;
  const restic = async (): Promise<Restic> => {
    const { Restic } = await import("./restic.ts");
    return (instance ??= new Restic(options));
  };
  const load = async (): Promise<Repositories> => {
    const [{ resticRepositories }, runner] = await Promise.all([import("./repositories.ts"), restic()]);
    return (operations ??= resticRepositories(runner));
  };
  return {
    restic,
    repositories: {
      connect: async (...args) => (await load()).connect(...args),
      removeKey: async (...args) => (await load()).removeKey(...args),
      list: async (...args) => (await load()).list(...args),
      forget: async (...args) => (await load()).forget(...args),
      isIndexSound: async (...args) => (await load()).isIndexSound(...args),
      repairIndex: async (...args) => (await load()).repairIndex(...args),
      findDamage: async (...args) => (await load()).findDamage(...args),
      unlock: async (...args) => (await load()).unlock(...args),
      prune: async (...args) => (await load()).prune(...args),
      storeState: async (...args) => (await load()).storeState(...args),
      async *fetchBlob(...args) {
        yield* (await load()).fetchBlob(...args);
      },
      async *fetchState(...args) {
        yield* (await load()).fetchState(...args);
      },
    },
  };
}
