// Notes the host paths that a file's author expects on one host, and that each node resolves for itself.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Project } from "../load.ts";
import { locationOf } from "../location.ts";
import { Notes } from "../notes.ts";
import { RELATIVE } from "../types.ts";
import { pathInProject, subpathOf } from "../up/layout.ts";

/** `exists` checks an absolute path on the client. */
export function hostPathNotes(project: Project, exists: (path: string) => boolean): readonly WarningText[] {
  const { directory, isUp } = project.reading;
  const notes = new Notes();
  for (const { volumes = [] } of Object.values(project.model.services ?? {}))
    for (const mount of volumes.filter(({ type }) => type === "bind")) {
      const { bind, source = "" } = mount;
      const path = pathInProject({ directory, path: source });
      const without = bind?.create_host_path === true ? "mounts an empty directory" : "rejects the task";
      if (mount[RELATIVE] === true)
        notes.add(
          locationOf(mount),
          asWarning(
            "relative-bind",
            `${path} ${exists(source) ? "is not sent to the nodes" : "does not exist"}, and a node without ${source} ${without}: ` +
              'create it on every node that may run the service, or deploy with "tsswarm up"',
          ),
        );
      else if (isUp && directory !== "/" && subpathOf({ parent: directory, path: source }) !== undefined)
        notes.add(
          locationOf(mount),
          asWarning("path-on-node", `${source} is a path on the task's node: to send it with the stack, write ${path}`),
        );
    }
  if (isUp) noteDevices(project, notes);
  return notes.lines();
}

function noteDevices({ model, reading: { directory } }: Project, notes: Notes): void {
  for (const [key, { driver_opts: options = {} }] of Object.entries(model.volumes ?? {})) {
    const { device: path = "", o = "" } = options;
    if (o.includes("bind") && subpathOf({ parent: directory, path }) !== undefined)
      notes.add(
        locationOf(options, "device"),
        asWarning(
          "path-on-node",
          `volume ${key} needs ${path} on the task's node: to keep the directory in the cluster, mount ${pathInProject({ directory, path })} instead of the volume`,
        ),
      );
  }
}
