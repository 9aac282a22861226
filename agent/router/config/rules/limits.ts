// Maintenance mode, the rate limit and the body limit.

import type { RouteEntry } from "../../../../proto/gen/routes.ts";
import { FLAGS, routeField } from "../maps.ts";
import type { Contribution } from "../option-module.ts";
import { type Converter, checkedLimit, perEntry } from "../tokens.ts";
import { FILTER } from "./filters.ts";
import { isDone, markDone } from "./hops.ts";
import { loadOption, respond } from "./respond.ts";

const MAINTENANCE_MODE_RETRY_S = 60;
/** A worker remembers between this many and twice as many of the most recent clients, over all routes. */
const CLIENTS_MIN = 25_000;
const TOO_LARGE = "the request body is too large";
/** Each is the name of a flag, a value and a variable. */
const NAMES = ["rateLimit", "bodyLimit"] as const;

export const limitOptions: Converter<RouteEntry, Contribution> = perEntry(({ config, maintenance }) => {
  const { bodyBytesMax = 0, rateLimit: rate } = config?.options ?? {};
  const values = {
    ...(rate && { rateLimit: `${checkedLimit(rate.requests)}/${checkedLimit(rate.periodSeconds)}` }),
    ...(bodyBytesMax !== 0 && { bodyLimit: String(checkedLimit(bodyBytesMax)) }),
  };
  const flags = NAMES.map((name) => (name in values ? FLAGS[name] : "")).join("");
  return { flags: flags + (maintenance === true ? FLAGS.maintenance : ""), values };
});

export const LIMITS: readonly string[] = [
  `${respond(503, "this site is down for maintenance", `hdr retry-after ${MAINTENANCE_MODE_RETRY_S}`)} if maintenance`,
  ...NAMES.flatMap((name) => loadOption(name)),
  `http-request set-var-fmt(txn.bucket) "%[var(txn.route),${routeField("identity")}] %[var(txn.rateLimit)] %[var(txn.client),ipmask(32,64)]" if rateLimit`,
  `http-request lua.rate_limit if rateLimit !${isDone("counted")}`,
  `${respond(429, "too many requests", "hdr retry-after %[var(txn.retryAfter)]")} if { var(txn.retryAfter) -m found }`,
  `${markDone("counted")} if rateLimit`,
  `${respond(413, TOO_LARGE)} if bodyLimit { req.fhdr(content-length),sub(txn.bodyLimit) gt 0 }`,
  ...FILTER,
];

/** The rate limit is a token bucket, stored as the time at which it is full again. Stick tables only estimate rates. */
export const LIMITS_SCRIPT: string = String.raw`local recent, older, count = {}, {}, 0

core.register_action("rate_limit", { "http-req" }, function(txn)
  local requests, seconds = txn:get_var("txn.rateLimit"):match("(%d+)/(%d+)")
  local key, time, second = txn:get_var("txn.bucket"), core.now(), 1000000000
  local now, period = time.sec * second + time.usec * 1000, seconds * second
  local full = math.max(recent[key] or older[key] or 0, now)
  local after = full + period // requests
  if not recent[key] then
    if count >= ${CLIENTS_MIN} then recent, older, count = {}, recent, 0 end
    count = count + 1
  end
  local wait = after - period - now
  recent[key] = wait > 0 and full or after
  if wait > 0 then txn:set_var("txn.retryAfter", math.ceil(wait / second)) end
end)

local BodyLimit = { id = "body limit", flags = filter.FLT_CFG_FL_HTX }
BodyLimit.__index = BodyLimit

function BodyLimit:new() return setmetatable({}, BodyLimit) end

-- While HAProxy filters only one direction, it holds back the data of the other.
function BodyLimit:http_headers(txn, message)
  self.left = self.left or tonumber(txn:get_var("txn.bodyLimit") or math.maxinteger)
  if not self.isComplete then filter.register_data_filter(self, message.channel) end
  return filter.CONTINUE
end

function BodyLimit:http_end()
  self.isComplete = true
  return filter.CONTINUE
end

function BodyLimit:http_payload(txn, message)
  if message:is_resp() then return end
  -- The input includes trailers. The exact size needs a copy.
  local size = message:input()
  if size > self.left then size = #(message:body() or "") end
  self.left = self.left - size
  if self.left >= 0 then return end
  txn:set_var("txn.oversized", "${TOO_LARGE}")
  -- Only an error stops the data. HAProxy ignores a negative result.
  error("${TOO_LARGE}", 0)
end

core.register_filter("body_limit", BodyLimit, function(class) return class end)
`;
