// Finds the volumes that `down --volumes` removes.

import { invalid } from "../../../../proto/base/errors.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { Transports } from "../../transport/transports.ts";
import { type StackSource, readProject } from "../stack/load.ts";

/** Those with the stack's label. One that the files declare as external, such as a restored copy, is left out. */
export async function projectVolumes(
  client: Pick<Transports, "control" | "signal">,
  project: StackSource & { readonly name: string },
): Promise<readonly string[]> {
  if (project.name === "") throw invalid("the project name is empty");
  const declared =
    project.files === undefined ? {} : readProject({ ...project, keepsUnused: true }, () => undefined).model.volumes;
  const external = Object.entries(declared ?? {}).flatMap(([key, volume]) =>
    volume.external ? volume.name || key : [],
  );
  const pages = (await client.control()).listStackVolumes({ stack: project.name, name: "" }, { signal: client.signal });
  return (await collectPages(pages)).volumes.map(({ name }) => name).filter((name) => !external.includes(name));
}
