// Calls about the daemon as a whole: Docker's info, events, objects of any kind, and imports that the daemon downloads.

import type { ImageUploadHeader } from "../../../proto/gen/local.ts";
import { invalid } from "../../../proto/base/errors.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import type { JsonObject } from "../../docker/json/value.ts";
import type { EventMessage } from "../../docker/json/responses.ts";
import { daemonError } from "../errors.ts";
import { OWN_FORM, type TimeRange, filtersQuery } from "./query.ts";
import { type Transports, isManager } from "../transport/transports.ts";

export type ObjectKind =
  | "container"
  | "image"
  | "network"
  | "volume"
  | "service"
  | "task"
  | "node"
  | "secret"
  | "config";

export class SystemClient {
  readonly #transports: Transports;

  constructor(transports: Transports) {
    this.#transports = transports;
  }

  /** The data of `docker info`. */
  async dockerInfo(): Promise<JsonObject> {
    return (await this.#transports.http()).call("GET /info");
  }

  async isManager(): Promise<boolean> {
    return isManager(this.#transports);
  }

  /** Returns an object in Docker's JSON. `size` applies to containers. */
  async inspect(kind: ObjectKind, given: string, { size }: { readonly size: boolean }): Promise<JsonObject> {
    const http = await this.#transports.http();
    const ref = given.replace(/^\//, "");
    if (ref === "") throw invalid("invalid name or ID: value is empty");
    const end = kind === "container" || kind === "image" ? "/json" : "";
    return http.object(`GET /${kind}s/{ref}${end}`, { ref, query: { size, insertDefaults: true, ...OWN_FORM } });
  }

  async *events(
    range: TimeRange,
    filters: readonly Filter[],
  ): AsyncGenerator<EventMessage | { readonly Warning: WarningText; readonly Reason?: string | undefined }> {
    const query = { ...range, filters: filtersQuery(filters), extended: true };
    for await (const message of await (await this.#transports.http()).lines("GET /events", { query })) {
      if ("Error" in message) throw daemonError("Unavailable", message.Error);
      yield message;
    }
  }

  /** The daemon downloads the archive, with its own proxy settings. Returns the image's ID. */
  async importImage(url: string, { changes, message, platform = "", reference }: ImageUploadHeader): Promise<string> {
    const query = { fromSrc: url, repo: reference, changes, message, platform };
    const progress = await (await this.#transports.http()).lines("POST /images/create", { query });
    const { error, status = "" } = (await Array.fromAsync(progress)).at(-1) ?? {};
    if (error !== undefined) throw daemonError("FailedPrecondition", error);
    return status;
  }
}
