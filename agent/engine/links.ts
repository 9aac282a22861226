// Links on the default bridge, which give the linked container a further name.

import type { ContainerView } from "./types.ts";

export interface LegacyLink {
  /** The name of the linked container. */
  readonly target: string;
  /** Its further name, "CONTAINER/ALIAS". */
  readonly name: string;
}

export function legacyLinks({ name, networks }: ContainerView): readonly LegacyLink[] {
  const links = networks.find((network) => network.name === "bridge")?.place.links ?? [];
  return links.map((link) => link.split(":")).map(([target = "", alias]) => ({ target, name: `${name}/${alias}` }));
}
