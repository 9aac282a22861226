// The paths that an image declares with VOLUME, and whether a container's mounts cover them. A path that is not covered gets an anonymous
// volume, which is removed with its task.

import { cleanPath } from "../../base/path.ts";
import { type ImageVolumes, type Mount, Mount_Type } from "../../gen/specs.ts";

/** Equal to the limit on a service's mounts. */
export const IMAGE_VOLUMES_MAX = 128;
export const IMAGE_VOLUME_LENGTH_MAX = 4_096;

/** Reads the paths from an OCI image configuration. Ignores malformed entries and those over the limits. */
export function declaredVolumes(configuration: unknown): ImageVolumes {
  const volumes = memberOf(memberOf(configuration, "config"), "Volumes");
  const paths = typeof volumes === "object" && volumes !== null ? Object.keys(volumes) : [];
  const valid = paths.filter((path) => path.length <= IMAGE_VOLUME_LENGTH_MAX && !path.includes("\0"));
  return { paths: valid.slice(0, IMAGE_VOLUMES_MAX) };
}

/**
 * Returns unique absolute paths. A path inside a writable volume is covered, because its own volume would hide that
 * part.
 */
export function uncoveredPaths(mounts: readonly Mount[], paths: readonly string[]): readonly string[] {
  return absolutePaths(paths).filter((path) => !mounts.some((mount) => covers(mount, path)));
}

/** The paths whose data ends up in an anonymous volume, whether implicit or mounted explicitly. */
export function anonymousPaths(mounts: readonly Mount[], paths: readonly string[]): readonly string[] {
  const deepestFirst = mounts.toSorted((a, b) => cleanPath(b.target).length - cleanPath(a.target).length);
  return absolutePaths(paths).filter((path) => {
    const mount = deepestFirst.find((each) => covers(each, path));
    return mount === undefined || (mount.type === Mount_Type.VOLUME && mount.source === "");
  });
}

function covers({ readOnly, target, type }: Mount, path: string): boolean {
  const mountPath = cleanPath(target);
  return path === mountPath || (type === Mount_Type.VOLUME && !readOnly && path.startsWith(`${mountPath}/`));
}

function absolutePaths(paths: readonly string[]): readonly string[] {
  return [...new Set(paths.map(cleanPath))];
}

function memberOf(value: unknown, key: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, key) : undefined;
}
