// Debian's Firefox and WebKitGTK, which Playwright cannot drive. Each gets a new profile and an X server of its own, and
// is driven by W3C WebDriver.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { PATIENCE, waitFor } from '../console/server.mjs';
import { listen } from './network.mjs';

/** WebDriver's codes of the keys that are no characters. */
const KEYS = { Control: '\uE009', Shift: '\uE008', Enter: '\uE007', Escape: '\uE00C', End: '\uE010', Tab: '\uE004' };
const WINDOW_HEIGHT = 1000;

/** Firefox resolves no names, and so reaches only the test's servers. The other settings keep it from trying. */
const QUIET_FIREFOX = {
  'network.dns.disabled': true,
  'network.proxy.type': 0,
  'network.trr.mode': 5,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'app.update.disabledForTesting': true,
  'app.normandy.enabled': false,
  'browser.region.network.url': '',
  'browser.safebrowsing.update.enabled': false,
  'datareporting.healthreport.uploadEnabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'dom.push.connection.enabled': false,
  'extensions.update.enabled': false,
  'media.gmp-manager.updateEnabled': false,
  'toolkit.telemetry.enabled': false,
};

const ENGINES = {
  firefox: ({ isDark, home }) => ({
    command: (port) => ['geckodriver', `--port=${port}`, '--websocket-port=0', `--profile-root=${home}`],
    capabilities: {
      'moz:firefoxOptions': {
        prefs: {
          ...QUIET_FIREFOX,
          'layout.css.prefers-color-scheme.content-override': isDark ? 0 : 1,
          'ui.prefersReducedMotion': 1,
          'browser.download.alwaysOpenPanel': false,
          // `print()` opens no dialog, and writes a file.
          'print.always_print_silent': true,
          print_printer: 'Mozilla Save to PDF',
          'print.printer_Mozilla_Save_to_PDF.print_to_file': true,
          'print.printer_Mozilla_Save_to_PDF.print_to_filename': join(home, 'printed.pdf'),
        },
      },
    },
  }),
  webkit: ({ isDark }) => ({
    command: (port) => ['WebKitWebDriver', `--port=${port}`],
    variables: { GTK_THEME: isDark ? 'Adwaita:dark' : 'Adwaita' },
    capabilities: {},
  }),
};

async function freePort() {
  const placeholder = net.createServer();
  const port = await listen(placeholder);
  await once(placeholder.close(), 'close');
  return port;
}

/** Starts `firefox` or `webkit`, and returns what `driver.mjs` needs of an engine. */
export async function startByWebDriver(name, { isDark }) {
  const home = mkdtempSync(join(tmpdir(), 'sterna-browser-'));
  const { command, variables, capabilities } = ENGINES[name]({ isDark, home });
  // Neither the user's proxy nor the user's desktop is inherited.
  const env = { PATH: process.env.PATH, HOME: home, LANG: 'C.UTF-8', TZ: 'UTC', NO_AT_BRIDGE: '1', DBUS_SESSION_BUS_ADDRESS: 'disabled:', ...variables };
  const children = [];
  function start([program, ...args], stdio = 'ignore') {
    children.push(spawn(program, args, { env, stdio }));
    return children.at(-1);
  }
  // A browser ends with its X server.
  function stop() {
    for (const child of children.splice(0)) child.kill();
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
  process.on('exit', stop);

  const display = start(['Xvfb', '-displayfd', '1', '-nolisten', 'tcp', '-noreset', '-screen', '0', `1400x${WINDOW_HEIGHT}x24`], ['ignore', 'pipe', 'ignore']);
  env.DISPLAY = `:${String(await once(display.stdout, 'data')).trim()}`;
  const port = await freePort();
  start(command(port));

  let session = '';
  async function ask(path, body, method = body ? 'POST' : 'GET') {
    const request = { method, headers: { 'Content-Type': 'application/json' }, body: body && JSON.stringify(body), signal: AbortSignal.timeout(2 * PATIENCE) };
    const { value } = await (await fetch(`http://127.0.0.1:${port}${session}${path}`, request)).json();
    if (value?.error) throw new Error(`${name}, ${path}: ${value.error}: ${value.message}`);
    return value;
  }
  await waitFor(`the driver of ${name}`, () => ask('/status').catch(() => false));
  const created = await ask('/session', { capabilities: { alwaysMatch: { ...capabilities, timeouts: { script: PATIENCE } } } });
  session = `/session/${created.sessionId}`;

  const act = (type, actions) => ask('/actions', { actions: [{ type, id: type, actions }] });
  const moveTo = (x, y) => ({ type: 'pointerMove', x, y });
  const stroke = (keys) => [...keys.map((value) => ({ type: 'keyDown', value })), ...keys.toReversed().map((value) => ({ type: 'keyUp', value }))];
  return {
    version: created.capabilities.browserVersion,
    goto: (url) => ask('/url', { url }),
    async evaluate(expression) {
      const script = `${expression}.then((result) => ({ result }), (thrown) => ({ failure: String(thrown) })).then(arguments[0])`;
      const { result, failure } = await ask('/execute/async', { script, args: [] });
      if (failure) throw new Error(failure);
      return result;
    },
    click: (x, y) => act('pointer', [moveTo(x, y), { type: 'pointerDown', button: 0 }, { type: 'pointerUp', button: 0 }]),
    drag: (from, to) => act('pointer', [moveTo(...from), { type: 'pointerDown', button: 0 }, moveTo(to[0] - 1, to[1]), moveTo(...to), { type: 'pointerUp', button: 0 }]),
    press: (keys) => act('key', stroke(keys.split('+').map((key) => KEYS[key] ?? key))),
    type: (text) => act('key', [...text].flatMap((character) => stroke([character]))),
    resize: (width) => ask('/window/rect', { width, height: WINDOW_HEIGHT }),
    countWindows: async () => (await ask('/window/handles')).length,
    /** Waits for a second window, closes it, and returns the URL and the text that it had. */
    async closePopup() {
      const own = await ask('/window');
      await ask('/window', { handle: await waitFor('a second window', async () => (await ask('/window/handles')).find((one) => one !== own)) });
      const shown = await ask('/execute/sync', { script: 'return [document.URL, document.documentElement.textContent]', args: [] });
      await ask('/window', undefined, 'DELETE');
      await ask('/window', { handle: own });
      return shown;
    },
    screenshot: async () => Buffer.from(await ask('/screenshot'), 'base64'),
    /** Does what saves an HTML file, and waits for the file. */
    async download(cause) {
      await cause();
      await waitFor('the download', () => [home, join(home, 'Downloads')].filter(existsSync).flatMap((folder) => readdirSync(folder)).some((file) => file.endsWith('.html')));
    },
    /** Lets another program put HTML on the clipboard. */
    async offerHtml(html) {
      const owner = start(['xclip', '-quiet', '-selection', 'clipboard', '-target', 'text/html'], ['pipe', 'ignore', 'pipe']);
      owner.stdin.end(html);
      // It reports that it waits for requests.
      await once(owner.stderr, 'data');
    },
    // WebKitGTK's driver has no such command, and WebKit ignores `print()` while it is driven.
    ...(name === 'firefox' && {
      pdf: async () => Buffer.from(await ask('/print', { page: { width: 21, height: 29.7 } }), 'base64'),
      /** Waits for the PDF of the page's last `print()`, and returns it. */
      async printed() {
        const file = join(home, 'printed.pdf');
        await waitFor('the printed file', () => existsSync(file) && readFileSync(file).includes('%%EOF'));
        const pdf = readFileSync(file);
        rmSync(file);
        return pdf;
      },
    }),
    async close() {
      await ask('', undefined, 'DELETE').finally(stop);
    },
  };
}
