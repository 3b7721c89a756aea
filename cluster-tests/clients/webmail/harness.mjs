// What a test of the webmail needs. Importing this module creates the company.

import { createCompany } from './company.mjs';

export { MARKUP } from '../console/browser.mjs';
export { api, imap, password, require, send, sterna, waitFor } from '../console/server.mjs';
export { asBoth, asOne, inspect, mainlyOn, settled, shoot } from './browser.mjs';
export { DOMAIN, OUTSIDER, accountIdOf, ann, bob, carol, deliver, room, support, team } from './company.mjs';
export { account } from './jmap.mjs';
export { mime } from './mime.mjs';
export { killServingNode, listener, url } from './network.mjs';

await createCompany();
