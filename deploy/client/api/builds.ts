// Calls for image builds and the build cache.

import type { Duplex } from "node:stream";
import type { Filter } from "../../../proto/gen/control.ts";
import type { BuildCacheRecord, Responses } from "../../docker/json/responses.ts";
import type { HttpTransport } from "../transport/http.ts";
import { filtersQuery } from "./query.ts";

export class BuildClient {
  readonly #http: HttpTransport;

  constructor(http: HttpTransport) {
    this.#http = http;
  }

  /** Opens a connection that carries BuildKit's control API. */
  openControl(): Promise<Duplex> {
    return this.#http.hijack("POST /grpc", {}, { Upgrade: "h2c" });
  }

  /** Opens a connection on which the daemon calls back for files, secrets and credentials. */
  openSession({ id, sharedKey }: { readonly id: string; readonly sharedKey: string }): Promise<Duplex> {
    const headers = { "X-Docker-Expose-Session-Uuid": id, "X-Docker-Expose-Session-Sharedkey": sharedKey };
    return this.#http.hijack("POST /session", {}, { Upgrade: "h2c", ...headers });
  }

  async cacheRecords(): Promise<readonly BuildCacheRecord[]> {
    return (await this.#http.call("GET /system/df", { query: { type: "build-cache" } })).BuildCache ?? [];
  }

  pruneCache({
    all,
    filters,
    keepBytes,
  }: {
    readonly all: boolean;
    readonly filters: readonly Filter[];
    readonly keepBytes: number | undefined;
  }): Promise<Responses["POST /build/prune"]> {
    return this.#http.call("POST /build/prune", {
      query: { all, filters: filtersQuery(filters), "keep-storage": keepBytes },
    });
  }
}
