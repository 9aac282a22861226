// Validates a service's network attachments, as far as possible without looking up the networks.

import { parseAddress } from "../../../proto/base/ip.ts";
import type { NetworkAttachmentConfig } from "../../../proto/gen/specs.ts";
import { ALIASES_MAX } from "../../../proto/model/network/driver.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { type Field, checkList, checkMap, checkText, checkUnique, invalidField, fieldError } from "./fields.ts";

const NETWORKS_MAX = 32;
const ALIAS_LENGTH_MAX = 255;
const OPTIONS = { max: 64, valueMax: 4_096 };
const ADDRESSES_MAX = 1_024;
const REF_LENGTH_MAX = 256;

export function checkAttachments(
  attachments: Field<readonly NetworkAttachmentConfig[]>,
  spec: NormalizedServiceSpec,
): void {
  const links = { path: "task.discovery.links", value: spec.task.discovery?.links ?? {} };
  checkMap(links, { max: ALIASES_MAX, valueMax: ALIAS_LENGTH_MAX });
  const name = spec.task.discovery?.containerName;
  if (name !== undefined && (name.length > ALIAS_LENGTH_MAX || !/^[a-zA-Z0-9][\w.-]*$/.test(name)))
    throw invalidField(
      { path: "task.discovery.container_name", value: name },
      `use at most ${ALIAS_LENGTH_MAX} letters, digits, "_", "." and "-", and begin with a letter or digit`,
    );
  checkList(attachments, NETWORKS_MAX, ({ path, value: attachment }) => {
    if (attachment.target === "") throw fieldError(`${path}.target`, "a network name, ID or ID prefix is required");
    if (attachment.target.length > REF_LENGTH_MAX)
      throw invalidField(
        { path: `${path}.target`, value: attachment.target },
        `it must be at most ${REF_LENGTH_MAX} characters`,
      );
    checkList({ path: `${path}.aliases`, value: attachment.aliases }, ALIASES_MAX, (alias) =>
      checkText(alias, ALIAS_LENGTH_MAX),
    );
    checkMap({ path: `${path}.driver_options`, value: attachment.driverOptions }, OPTIONS);
    checkAddresses({ path: `${path}.addresses`, value: attachment.addresses }, spec);
  });
}

function checkAddresses(addresses: Field<readonly string[]>, spec: NormalizedServiceSpec): void {
  if (addresses.value.length === 0) return;
  if (isGlobal(spec) || isJob(spec))
    throw fieldError(
      addresses.path,
      "static addresses are assigned to slots, so they can only be used with replicated mode",
    );
  checkList(addresses, ADDRESSES_MAX, (address) => {
    if (parseAddress(address.value) === undefined)
      throw invalidField(address, "it must be an IP address, such as 10.20.0.9");
  });
  checkUnique(
    addresses,
    (address) => address,
    (address) => `address ${address} is assigned to two slots`,
  );
}
