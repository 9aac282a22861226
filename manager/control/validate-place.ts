// Whether a service may be on networks as its spec asks, as far as that can be told without them.

import { parseAddress } from "../../proto/base/ip.ts";
import type { NetworkAttachmentConfig } from "../../proto/gen/specs.ts";
import type { WholeServiceSpec } from "../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../proto/model/service-mode.ts";
import { type Field, checkList, checkUnique, invalid, refused } from "./validate.ts";

const NETWORKS_MAX = 32;
const ALIASES_MAX = 32;
const ADDRESSES_MAX = 1_024;
const REF_LENGTH_MAX = 256;

/** A name that can be asked for: labels of letters, digits, '-' and '_', parted by dots. */
const ALIAS = /^(?=.{1,253}$)[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?)*$/i;

export function checkPlaces(places: Field<readonly NetworkAttachmentConfig[]>, spec: WholeServiceSpec): void {
  checkList(places, NETWORKS_MAX, ({ path, value: place }) => {
    if (place.target === "") throw refused(`${path}.target`, "a network is named by its id, a part of it or its name");
    if (place.target.length > REF_LENGTH_MAX)
      throw invalid(
        { path: `${path}.target`, value: place.target },
        `it may have ${REF_LENGTH_MAX} characters at most`,
      );
    checkList({ path: `${path}.aliases`, value: place.aliases }, ALIASES_MAX, (alias) => {
      if (!ALIAS.test(alias.value))
        throw invalid(alias, "a name has only letters, digits, '-' and '_' in parts of 63 at most, parted by dots");
    });
    if (Object.keys(place.driverOptions).length > 0)
      throw refused(`${path}.driver_options`, "there are no driver options of a service's place on a network");
    checkAddresses({ path: `${path}.addresses`, value: place.addresses }, spec);
  });
}

function checkAddresses(addresses: Field<readonly string[]>, spec: WholeServiceSpec): void {
  if (addresses.value.length === 0) return;
  if (isGlobal(spec) || isJob(spec))
    throw refused(addresses.path, "addresses are given to slots in their order, which only a replicated service has");
  checkList(addresses, ADDRESSES_MAX, (address) => {
    if (parseAddress(address.value) === undefined) throw invalid(address, "it must be an address, such as 10.20.0.9");
  });
  checkUnique(
    addresses,
    (address) => address,
    (address) => `address ${address} is given to two slots`,
  );
}
