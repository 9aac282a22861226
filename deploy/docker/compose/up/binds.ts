// Rewrites a project's relative binds as volumes and project files, and lists the local paths that those need.

import { posix } from "node:path";
import { cleanPath, isWithin } from "../../../../proto/base/path.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { directoryKey, directoryOfKey, fileKey } from "../../../../proto/model/volume/project-volumes.ts";
import { isVolumeName } from "../../../../proto/model/volume/volume.ts";
import { ORIGIN, type SourceLocation, locationOf, mapNamed, own } from "../location.ts";
import { type StackScope, fullName } from "../stack/scope.ts";
import { INACTIVE, type Model, RELATIVE, SHORT, type Service, type ServiceMount } from "../types.ts";
import { type Layout, type LayoutRequest, type VolumePath, layoutOf, pathInProject } from "./layout.ts";
import { FILES_ENTRY } from "../../../../proto/model/image/project-files.ts";

export interface LocalSource {
  /** Relative to the project. */
  readonly path: string;
  readonly at: SourceLocation | undefined;
  readonly isWritable: boolean;
  /** It is a file with a volume of its own. */
  readonly isFile?: true;
  /** The subpaths of its writable binds, also those of disabled services. */
  readonly written: readonly string[];
  /** The paths in it that other mounts cover. */
  readonly mountPoints: readonly { readonly subpath: string; readonly isFile: boolean }[];
}

export interface BindPlan {
  readonly model: Model;
  /** By the placeholder that their image mounts have as a source. */
  readonly files: ReadonlyMap<string, LocalSource>;
  /** By the volume's full name. */
  readonly volumes: ReadonlyMap<string, LocalSource>;
}

interface BindState extends Pick<LayoutRequest, "inspect" | "existing"> {
  /** The files that tasks have written to, which stay in their volumes even if every bind is read-only. */
  readonly changedFiles: readonly string[];
}

interface Planner extends StackScope, Layout, BindState {
  readonly written: readonly string[];
  readonly writtenFiles: ReadonlySet<string>;
  readonly files: Map<string, LocalSource>;
  readonly volumes: Map<string, LocalSource>;
  pathOf(mount: ServiceMount): string;
}

export function relativeBinds(services: Model["services"]): readonly ServiceMount[] {
  return Object.values(services ?? {}).flatMap(({ volumes = [] }) => volumes.filter((mount) => mount[RELATIVE]));
}

export function planBinds(scope: StackScope, state: BindState): BindPlan {
  const { model, reading } = scope;
  const { directory } = reading;
  const pathOf = ({ source = "" }: ServiceMount): string => pathInProject({ directory, path: source });
  const all = [...relativeBinds(model.services), ...relativeBinds(model[INACTIVE])];
  const binds = all.map((mount) => ({ path: pathOf(mount), isWritten: mount.read_only !== true }));
  const layout = layoutOf({ ...state, binds, directory });
  const written = binds.filter(({ isWritten }) => isWritten).map(({ path }) => layout.nameOf(path));
  const writtenFiles = new Set(
    [...written, ...state.changedFiles].filter((path) => state.inspect(path).kind === "file"),
  );
  const planner: Planner = {
    ...scope,
    ...state,
    ...layout,
    written,
    writtenFiles,
    pathOf,
    files: new Map(),
    volumes: new Map(),
  };
  const services = mapNamed(model.services, (service) => ({ ...service, volumes: plannedMounts(service, planner) }));
  const { files, volumes } = planner;
  const used = Object.fromEntries(
    [...volumes.values()].map(({ isFile, path }) => [isFile ? fileKey(path) : directoryKey(path), {}]),
  );
  const mounted = Object.values(services).flatMap((service) => service.volumes);
  for (const key of Object.keys(model.volumes ?? {})) {
    const path = directoryOfKey(key);
    if (path === undefined || mounted.some(({ source }) => source === key)) continue;
    const at = locationOf(model.volumes ?? {}, key);
    const root = layout.volumeOf(path)?.root;
    if (root === undefined)
      scope.notes.add(
        at,
        asWarning(
          "unused-declaration",
          `volume ${key} has no effect: the directories' keys are ${Object.keys(used).join(", ") || "none"}`,
        ),
      );
    else if (root !== path)
      scope.obstacles.add(
        at,
        `volume ${key} would have no effect, because ${path} is part of ${root}: declare ${directoryKey(root)} instead`,
      );
  }
  return { model: { ...model, services, volumes: { ...used, ...model.volumes } }, files, volumes };
}

function plannedMounts(service: Service, planner: Planner): readonly ServiceMount[] {
  const targets = targetsOf(service, planner);
  return (service.volumes ?? []).flatMap((bind) => {
    if (bind[RELATIVE] !== true) return [bind];
    const path = planner.nameOf(planner.pathOf(bind));
    const { read_only: readOnly = false, target = "" } = bind;
    const prefix = `${cleanPath(target)}/`;
    const nested = targets
      .filter((other) => other.target.startsWith(prefix))
      .map((other) => ({ subpath: other.target.slice(prefix.length), isFile: other.isFile }));
    const inner = planner
      .volumesIn(path)
      .filter((each) => !nested.some(({ subpath }) => isWithin(each.subpath, subpath)));
    const innerMounts = inner.map(({ root, subpath }) =>
      volumeMount({ ...bind, target: prefix + subpath }, { root, subpath: "", nested: [] }, planner),
    );
    const volume = planner.volumeOf(path);
    reportBind(bind, { path, volume }, planner);
    if (volume !== undefined)
      return [volumeMount(bind, { ...volume, nested: readOnly ? nested : [] }, planner), ...innerMounts];
    if (planner.writtenFiles.has(path)) return [fileMount(bind, path, planner)];
    const mountPoints = [...nested, ...inner.map(({ subpath }) => ({ subpath, isFile: false }))];
    const source = JSON.stringify([path, readOnly, mountPoints]);
    if (!planner.files.has(source))
      planner.files.set(source, { path, at: locationOf(bind), isWritable: !readOnly, written: [], mountPoints });
    return [{ [ORIGIN]: bind[ORIGIN], type: "image", source, target, read_only: readOnly }, ...innerMounts];
  });
}

/** Everything that is mounted in the service's containers. */
function targetsOf(
  service: Service,
  planner: Planner,
): readonly { readonly target: string; readonly isFile: boolean }[] {
  const { configs = [], secrets = [], tmpfs = [], volumes = [] } = service;
  const isFile = (mount: ServiceMount): boolean =>
    mount[RELATIVE] === true && planner.inspect(planner.pathOf(mount)).kind === "file";
  return [
    ...volumes.map((mount) => ({ target: cleanPath(mount.target ?? ""), isFile: isFile(mount) })),
    ...tmpfs.map((each) => ({ target: cleanPath(each.replace(/:.*/s, "")), isFile: false })),
    ...configs.map(({ source = "", target }) => ({ target: cleanPath(target || source), isFile: true })),
    ...secrets.map(({ source = "", target }) => ({
      target: posix.resolve("/run/secrets", target || source),
      isFile: true,
    })),
  ];
}

/** `nested` are the mount points that a container cannot create itself. */
function volumeMount(
  bind: ServiceMount,
  { nested, root, subpath }: VolumePath & { readonly nested: LocalSource["mountPoints"] },
  planner: Planner,
): ServiceMount {
  const source = directoryKey(root);
  const name = fullName(planner, source, own(planner.model.volumes, source));
  const at = locationOf(bind);
  if (!isVolumeName(name)) planner.obstacles.add(at, `${root} gives no valid volume name: use a shorter path`);
  const inner = planner.volumesIn(root).map((each) => ({ subpath: each.subpath, isFile: false }));
  const written = planner.written.flatMap((path) => planner.volumeOf(path) ?? []).filter((each) => each.root === root);
  const known = planner.volumes.get(name) ?? {
    path: root,
    at,
    isWritable: true,
    written: [...new Set(["", ...written.map((each) => each.subpath)])],
    mountPoints: inner,
  };
  // Other services may see what this one covers, so the volume keeps all that exists.
  const added = nested
    .map((each) => ({ ...each, subpath: posix.join(subpath, each.subpath) }))
    .filter((each) => planner.inspect(`${root}/${each.subpath}`).kind === "missing");
  planner.volumes.set(name, { ...known, mountPoints: [...known.mountPoints, ...added] });
  const { read_only, target } = bind;
  return { [ORIGIN]: bind[ORIGIN], type: "volume", source, target, read_only, volume: { nocopy: true, subpath } };
}

function fileMount(bind: ServiceMount, path: string, planner: Planner): ServiceMount {
  const source = fileKey(path);
  const name = fullName(planner, source, own(planner.model.volumes, source));
  const at = locationOf(bind);
  if (!isVolumeName(name)) planner.obstacles.add(at, `${path} gives no valid volume name: use a shorter path`);
  if (name !== fullName(planner, source))
    planner.obstacles.add(at, `the volume of ${path} cannot be external or have another name`);
  if (!planner.volumes.has(name))
    planner.volumes.set(name, { path, at, isWritable: true, isFile: true, written: [""], mountPoints: [] });
  const { read_only, target } = bind;
  return {
    [ORIGIN]: bind[ORIGIN],
    type: "volume",
    source,
    target,
    read_only,
    volume: { nocopy: true, subpath: FILES_ENTRY },
  };
}

function reportBind(
  bind: ServiceMount,
  { path, volume }: { readonly path: string; readonly volume: VolumePath | undefined },
  planner: Planner,
): void {
  const { existing, inspect, obstacles } = planner;
  const { kind } = inspect(path);
  const at = locationOf(bind);
  if (/shared|slave/.test(bind.bind?.propagation ?? ""))
    planner.reading.losses.add(at, {
      setting: "propagation",
      message: `the propagation of ${path} is ignored: it needs a bind with an absolute path`,
    });
  if (kind !== "missing" || existing.includes(volume?.root ?? "") || planner.volumesIn(path).length > 0) return;
  if (bind.bind?.create_host_path !== true)
    obstacles.add(at, `${path} does not exist: create it, or set bind.create_host_path`);
  else if (volume === undefined && bind[SHORT] === true)
    planner.reading.losses.add(at, {
      setting: "missing_binds",
      message: `${path} does not exist, so the service would read an empty directory: correct the path, or create it`,
    });
}
