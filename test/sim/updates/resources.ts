// The networks, secrets and configs of `--updates`. Each release gets new ones, so that removing those of an earlier release is possible.

import { createFile, removeFile, setFile } from "../../../manager/lifecycle/secrets/write.ts";
import { createNetwork, removeNetwork } from "../../../manager/lifecycle/networks/networks.ts";
import type { ServiceDeps } from "../../../manager/lifecycle/services/services.ts";
import { FileKind } from "../../../proto/gen/files.ts";
import { FileSpec, NetworkSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { Release } from "./specs.ts";

const KINDS = { secret: FileKind.SECRET, config: FileKind.CONFIG } as const;

export interface Resource {
  readonly noun: "network" | "secret" | "config";
  readonly id: string;
}

export async function createResources(deps: ServiceDeps, number: number): Promise<Release["uses"]> {
  const uses: Partial<Record<Resource["noun"], string>> = {};
  for (const noun of ["network", "secret", "config"] as const) {
    if (deps.random.float() > 0.4) continue;
    const name = `${noun}-${number}`;
    if (noun === "network") await createNetwork(deps, { spec: NetworkSpec.create({ name }) });
    else await createFile(deps, { kind: KINDS[noun], spec: FileSpec.create({ name }), data: Buffer.from(name) }, LOCAL);
    uses[noun] = name;
  }
  return uses;
}

export function resourcesOf({ container, networks }: NormalizedTaskSpec): readonly Resource[] {
  return [
    ...networks.map(({ target }): Resource => ({ noun: "network", id: target })),
    ...container.secrets.map(({ id }): Resource => ({ noun: "secret", id })),
    ...container.configs.map(({ id }): Resource => ({ noun: "config", id })),
  ];
}

export async function removeResource(deps: ServiceDeps, { noun, id }: Resource): Promise<void> {
  await (noun === "network" ? removeNetwork(deps, id) : removeFile(deps, { kind: KINDS[noun], ref: id }, LOCAL));
}

/** Updates the services that use the secret. */
export async function rotateSecret(deps: ServiceDeps, ref: string): Promise<void> {
  await setFile(deps, { kind: FileKind.SECRET, ref, data: Buffer.from(String(deps.random.float())) }, LOCAL);
}
