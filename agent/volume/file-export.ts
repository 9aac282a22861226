// Derives from a mount's source which files of which server it shows, in a form that nodes can compare.

import { posix } from "node:path";
import type { FileExport } from "../../proto/gen/volumes.ts";
import type { HostMount } from "./host-mounts.ts";

type Source = Pick<HostMount, "options" | "source" | "type">;

/** `path` is within the mounted file system. */
export function fileExportOf({ options, source, type }: Source, path = "/"): FileExport {
  const option = (key: string): string => new RegExp(`(?:^|,)${key}=([^,]*)`).exec(options)?.[1] ?? "";
  const exported = (kind: string, dir: string, servers: readonly string[] = []): FileExport => ({
    path: `${kind}:${posix.resolve("/", dir, `./${path}`)}`,
    servers: [...new Set(servers.map((name) => name.replace(/^\[|\]$/g, "").toLowerCase()))].filter(Boolean),
  });
  const kind = type.replace(/^fuse\./, "");
  if (kind === "cifs" || kind === "smb3") {
    const [host = "", share = "", ...names] = source.split(/[/\\]/).filter(Boolean);
    // The names of shares ignore case.
    return exported("cifs", posix.join(share.toLowerCase(), ...names), [host, option("addr")]);
  }
  // The source of a disk that several hosts attach is each host's own name for it.
  if (kind === "gfs2" || kind === "ocfs2") return exported(kind, "/");
  const [, host = "", dir = source] = /^(.*?)[:=](\/.*)$/.exec(source) ?? /^(.*):(.*)$/.exec(source) ?? [];
  if (kind === "nfs" || kind === "nfs4") return exported("nfs", dir, [host, option("addr")]);
  // Its source is "MONITORS:/PATH", or "USER@CLUSTER.NAME=/PATH".
  if (kind === "ceph") return exported(kind, dir, [option("mds_namespace") || (/@.*?\.(.*)/.exec(host)?.[1] ?? "")]);
  // Nodes reach the others through any of their servers, or under a name from their own configuration.
  return exported(kind, dir);
}
