// The routes for /secrets and /configs, which behave identically.

import { FILE_KINDS, type FileKindName } from "../../../proto/model/secrets/files.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { fileJson, readFile } from "../../docker/json/files.ts";
import { empty, json } from "./server/response.ts";
import type { Route, Routes } from "./route.ts";
import { versionOf } from "./swarm/request.ts";

export const SECRET_ROUTES: Routes = { ...routesOf("secret"), ...routesOf("config") };

function routesOf(noun: FileKindName): Readonly<Record<string, Route>> {
  const kind = FILE_KINDS[noun];
  return {
    [`GET /${noun}s`]: async (request, { control }) => {
      const filters = request.query.filters();
      const { files } = await collectPages(control.listFiles({ kind, filters, withData: true }, request));
      return json(files.map(fileJson));
    },
    [`POST /${noun}s/create`]: async (request, { control }) => {
      const { id } = await control.createFile({ kind, ...readFile(await request.json()) }, request);
      return json({ ID: id }, 201);
    },
    [`GET /${noun}s/{ref}`]: async (request, { control }) =>
      json(fileJson(await control.getFile({ kind, ref: request.ref }, request))),
    [`POST /${noun}s/{ref}/update`]: async (request, { control }) => {
      const version = versionOf(request);
      await control.updateFile({ kind, ref: request.ref, version, ...readFile(await request.json()) }, request);
      return empty(200);
    },
    [`DELETE /${noun}s/{ref}`]: async (request, { control }) => {
      await control.removeFile({ kind, ref: request.ref }, request);
      return empty();
    },
  };
}
