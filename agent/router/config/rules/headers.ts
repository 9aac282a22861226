// A route's request headers, response headers and HSTS. HAProxy's rules need fixed header names, so Lua sets them.

import type { RouteOptions_Header } from "../../../../proto/gen/route-specs.ts";
import { FLAGS } from "../maps.ts";
import type { OptionModule } from "../option-module.ts";
import { checked } from "../tokens.ts";
import { loadOption } from "./respond.ts";

/** Each is the name of a flag, a value and a variable. */
const NAMES = ["requestHeaders", "responseHeaders", "hsts"] as const;

export const headerOptions: OptionModule = ({ config, id }, { reservedHeaders }) => {
  const removed = reservedHeaders.get(id)?.map((name) => ({ name, value: "" }));
  const texts = {
    requestHeaders: lines(removed) + lines(config?.options?.requestHeaders),
    responseHeaders: lines(config?.options?.responseHeaders),
    hsts: checked("header value", config?.options?.hsts ?? ""),
  };
  const used = NAMES.filter((name) => texts[name] !== "");
  return {
    flags: used.map((name) => FLAGS[name]).join(""),
    values: Object.fromEntries(used.map((name) => [name, Buffer.from(texts[name]).toString("base64")])),
  };
};

function lines(headers: readonly RouteOptions_Header[] = []): string {
  return headers
    .map(({ name, value }) => `${checked("header name", name)}:${checked("header value", value)}\n`)
    .join("");
}

/** For the frontend, before any rule that responds for a route. */
export const LOAD_HEADERS: readonly string[] = [
  ...NAMES.flatMap((name) => loadOption(name, ",b64dec")),
  "http-after-response lua.add_headers if { var(txn.responseHeaders) -m found } !{ server_status gt 0 }",
  "http-after-response set-header strict-transport-security %[var(txn.hsts)] if { var(txn.hsts) -m found } { var(txn.scheme) -m str https }",
];

/** For backends. They override the forwarded headers, and come before the router's cookies. */
export const SET_HEADERS: readonly string[] = [
  "http-request lua.request_headers if requestHeaders",
  "http-response lua.response_headers if responseHeaders",
];

export const HEADERS_SCRIPT: string = String.raw`local function headers(txn, variable)
  return txn:get_var(variable):gmatch("([^:]+):([^\n]*)\n")
end

core.register_action("request_headers", { "http-req" }, function(txn)
  -- Some servers treat underscores and dots as hyphens.
  local replaced = {}
  for name in headers(txn, "txn.requestHeaders") do replaced[name:gsub("%W", "-")] = true end
  for name in pairs(txn.http:req_get_headers()) do
    if replaced[name:gsub("%W", "-")] then txn.http:req_del_header(name) end
  end
  for name, value in headers(txn, "txn.requestHeaders") do
    if value ~= "" then txn.http:req_add_header(name, value) end
  end
end)

core.register_action("response_headers", { "http-res" }, function(txn)
  for name in headers(txn, "txn.responseHeaders") do txn.http:res_del_header(name) end
  for name, value in headers(txn, "txn.responseHeaders") do
    if value ~= "" then txn.http:res_add_header(name, value) end
  end
end)

-- The router's own responses keep their headers, so that an error stays readable and is never cached.
core.register_action("add_headers", { "http-after-res" }, function(txn)
  local own = txn.http:res_get_headers()
  for name, value in headers(txn, "txn.responseHeaders") do
    if value ~= "" and not own[name] then txn.http:res_add_header(name, value) end
  end
end)
`;
