// Responses of the router itself.

import { routeOption } from "../maps.ts";

/** `headers` has the form `hdr NAME VALUE`. */
export function respond(status: number, text: string, headers = ""): string {
  return `http-request return status ${status} content-type text/plain hdr cache-control no-store ${headers} string "${text}\\n"`;
}

export const ROUTE_CHANGING: string = respond(503, "the route is changing");

/** Loads a route's option into `txn.NAME`. Responds with 503 if the route has the flag but its value is missing. */
export function loadOption(name: string, converters = ""): readonly string[] {
  return [
    `http-request set-var(txn.${name}) ${routeOption(name)}${converters} if ${name}`,
    `${ROUTE_CHANGING} if ${name} !{ var(txn.${name}) -m found }`,
  ];
}
