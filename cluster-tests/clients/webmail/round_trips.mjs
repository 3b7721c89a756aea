// The round trips to the inbox and to a message, and the size of the first load. benchmark.mjs measures a large account.

import assert from 'node:assert/strict';

import { account, ann } from './harness.mjs';
import { STERNA, count } from './traffic.mjs';

const isWithinLimits = ({ inboxTrips, messageTrips }) => inboxTrips <= 3 && messageTrips <= 1;

const { store } = await account(ann);
await store(Array.from({ length: 60 }, (_, n) => ({ subject: `Order ${n}`, date: Date.now() - (n + 1) * 60_000 })));

// A busy machine can only raise a count, and a longer wait for the browser removes that.
let counted;
for (const quietMs of [300, 1500, 8000]) {
  counted = await count(STERNA, quietMs);
  console.log(counted);
  if (isWithinLimits(counted)) break;
}
assert.ok(isWithinLimits(counted), JSON.stringify(counted));
assert.ok(counted.inboxTrips > 0 && counted.firstOctets > 50_000, 'the proxy has not seen the traffic');
const octets = counted.loginOctets + counted.firstOctets;
assert.ok(octets < 300_000, `the first load has ${octets} octets with the login page`);
