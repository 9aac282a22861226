// Resolves Compose's container names, which the successive tasks of a slot share, to the task that has the name now.

import { invalid } from "../../proto/base/errors.ts";

export interface Claimant {
  readonly id: string;
  readonly serviceName: string;
  readonly createdAtMs: number;
  readonly isRunning: () => boolean;
}

export class SharedNames {
  readonly #claimants = new Map<string, Set<Claimant>>();

  claim(name: string, claimant: Claimant): Disposable {
    const all = this.#claimants.getOrInsert(name, new Set()).add(claimant);
    return {
      [Symbol.dispose]: () => {
        if (all.delete(claimant) && all.size === 0) this.#claimants.delete(name);
      },
    };
  }

  /** The ID of the service's newest running container with this name, or else of its newest. */
  holderIn(name: string, { serviceName }: Pick<Claimant, "serviceName">): string | undefined {
    return [...(this.#claimants.get(name) ?? [])]
      .filter((each) => each.serviceName === serviceName)
      .sort((a, b) => Number(a.isRunning()) - Number(b.isRunning()) || a.createdAtMs - b.createdAtMs)
      .at(-1)?.id;
  }

  /** Throws InvalidArgument if several services have the name, because a guess could enter another stack's task. */
  find(name: string): string | undefined {
    const services = [
      ...new Set(
        this.#claimants
          .get(name)
          ?.values()
          .map(({ serviceName }) => serviceName),
      ),
    ];
    if (services.length > 1)
      throw invalid(
        `the services ${services.sort().join(", ")} all have the container name ${name}: use the container's ID, or change a container_name`,
      );
    return this.holderIn(name, { serviceName: services[0] ?? "" });
  }
}
