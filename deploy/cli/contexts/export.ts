// `tsswarm context export`: writes a context for `tsswarm context import` or `docker context import`.

import { existsSync } from "node:fs";
import { Readable } from "node:stream";
import type { Command } from "commander";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { TAR_END, memberBlocks } from "../../../proto/base/tar-blocks.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { saveArchive } from "../archive-file.ts";
import { type Context, inform, warn } from "../context.ts";
import { parseEndpoint } from "../../client/contexts/endpoint.ts";
import type { StoredContext } from "../../client/contexts/parse.ts";
import { contextText, readContext } from "../../client/contexts/store.ts";

export function addExport(command: Command, context: Context): void {
  command
    .description("Export a context, including its private key, to a file or to STDOUT")
    .argument("<context>")
    .argument("[FILE|-]")
    .option("--docker", "Write a tar archive for 'docker context import'")
    .action(async (name: string, given: string | undefined, { docker = false }: { docker?: boolean }) => {
      const stored = readContext(context.env, name);
      const content = docker ? dockerArchive(name, stored) : Buffer.from(contextText(stored));
      const path = given ?? `${name}.${docker ? "dockercontext" : "context"}`;
      if (path !== "-" && existsSync(path))
        throw new SwarmError("AlreadyExists", `${path} already exists: remove it or name another file`);
      await saveArchive(context, { path: path === "-" ? "" : path, doing: "export context" }, Readable.from([content]));
      if (path !== "-") inform(context, `Written file "${path}"`);
      if (docker && stored.endpoints.length > 1)
        warn(
          context,
          asWarning("export-one-manager", `Docker does not fail over: it will use only ${stored.endpoints[0] ?? ""}`),
        );
    });
}

function dockerArchive(name: string, { description, endpoints, tls }: StoredContext): Buffer {
  const endpoint = parseEndpoint(endpoints[0] ?? "");
  if (endpoint.kind === "unix")
    throw preconditionError(`context "${name}" is a local socket: point docker at the daemon's docker.sock instead`);
  // Docker's default port is that of plain HTTP.
  const host = endpoint.kind === "tcp" ? endpoint.url.replace(/(:\d+)?\/?$/, `:${endpoint.port}`) : endpoint.url;
  const meta = {
    Name: name,
    Metadata: description === undefined ? {} : { Description: description },
    Endpoints: { docker: { Host: host, SkipTLSVerify: false } },
  };
  const pems = endpoint.kind === "tcp" ? Object.entries(tls ?? {}) : [];
  const files = [["meta.json", JSON.stringify(meta)], ...pems.map(([kind, pem]) => [`tls/docker/${kind}.pem`, pem])];
  const members = files.flatMap(([path = "", text = ""]) =>
    memberBlocks({ path, mode: 0o600, data: Buffer.from(text) }),
  );
  return Buffer.concat([...members, TAR_END]);
}
