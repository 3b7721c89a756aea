// @ts-check
// Charts. Colours are the CSS classes `series-…`, which suit both schemes and colour-blind readers.

import { fill, h } from './dom.js';
import { number } from './format.js';
import { t } from './i18n.js';
import { scheme } from './scheme.js';
import uPlot from './vendor/uplot.js';

const HEIGHT_PIXELS = 200;
const FONT = '12px system-ui, sans-serif';
/** Steps between the lines of a scale: whole numbers only. */
const DECIMAL_STEPS = Array.from({ length: 17 }, (_, power) => [1, 2, 5].map((one) => one * 10 ** power)).flat();

/**
 * One kind of value. `value` returns `null` where nothing is known.
 * @template T
 * @typedef {{label: string, colour: 'blue' | 'sky' | 'green' | 'yellow' | 'red' | 'purple' | 'grey', value: (row: T) => number | null | undefined}} Series
 */

/**
 * `tick` labels a row at the axis, and `name` in the legend and the table. Several series are stacked bars.
 * @template T
 * @typedef {object} TimeChart
 * @property {string} title
 * @property {T[]} rows in order of time, at equal intervals
 * @property {Series<T>[]} series
 * @property {(row: T) => string} tick
 * @property {(row: T) => string} name
 * @property {(value: number) => string} [format]
 * @property {number[]} [steps] between the lines of the scale
 * @property {boolean} [isLine]
 */

/**
 * Returns a chart over time, with a legend that shows the values under the pointer, and a folded table of all values.
 * @template T
 * @param {TimeChart<T>} chart
 * @returns {HTMLElement}
 */
export function timeChart(chart) {
  const { title, rows, series, name, format = number } = chart;
  const text = (/** @type {number | null | undefined} */ value) => (typeof value === 'number' ? format(value) : '–');
  const keys = h('div', { class: 'legend small' });
  const point = (/** @type {T | undefined} */ row) => fill(keys,
    series.map((one) => key(one, row && text(one.value(row)))),
    h('span', { class: 'push muted' }, row && name(row)));
  point(undefined);
  const area = h('div', { class: 'plot', role: 'img', 'aria-label': t('Chart: {title}. Its values follow as a table.', { title }) });
  keepDrawn(area, (width) => draw(chart, area, width, point));
  const headings = [t('Time'), ...series.map((one) => one.label)].map((label) => h('th', { scope: 'col' }, label));
  const lines = rows.map((row) => h('tr', {}, h('th', { scope: 'row' }, name(row)), series.map((one) => h('td', {}, text(one.value(row))))));
  const values = h('table', { class: 'number' }, h('caption', { class: 'hidden' }, title), h('thead', {}, h('tr', {}, headings)), h('tbody', {}, lines));
  return h('div', { class: 'chart body' }, keys, area,
    h('details', {}, h('summary', { class: 'small' }, t('Values')), h('div', { class: 'scroll', tabindex: 0, role: 'group', 'aria-label': title }, values)));
}

/**
 * Returns a bar for each row, divided into its series. The caller shows the values in a table.
 * @template T
 * @param {{rows: T[], series: Series<T>[], name: (row: T) => string}} chart
 * @returns {HTMLElement}
 */
export function barChart({ rows, series, name }) {
  const total = (/** @type {T} */ row) => series.reduce((sum, one) => sum + (one.value(row) ?? 0), 0);
  const longest = Math.max(1, ...rows.map(total));
  const bar = (/** @type {T} */ row) => {
    const present = series.filter((one) => one.value(row));
    const texts = present.map((one) => `${one.label}: ${number(one.value(row))}`);
    const parts = present.map((one, at) => {
      const part = h('span', { class: `series-${one.colour}`, title: texts[at] });
      part.style.width = `${100 * (one.value(row) ?? 0) / longest}%`;
      return part;
    });
    return h('li', {}, h('span', { class: 'break' }, name(row)), h('span', { class: 'bar', role: 'img', 'aria-label': texts.join(', ') || '0' }, parts),
      h('span', { class: 'number' }, number(total(row))));
  };
  return h('div', { class: 'chart body' }, h('div', { class: 'legend small' }, series.map((one) => key(one))), h('ul', { class: 'bars' }, rows.map(bar)));
}

/**
 * @param {{label: string, colour: string}} series
 * @param {Child} [value]
 */
function key({ label, colour }, value) {
  return h('span', { class: 'key' }, h('span', { class: `swatch series-${colour}` }), label, h('strong', { class: 'number' }, value));
}

/**
 * Draws once the element has a width, follows its width and the colour scheme, and ends when it leaves the page.
 * @param {HTMLElement} area
 * @param {(width: number) => uPlot} create
 */
function keepDrawn(area, create) {
  /** @type {uPlot | undefined} */
  let plot;
  const recolour = () => plot?.redraw(true, true);
  const observer = new ResizeObserver(() => {
    const width = area.clientWidth;
    if (plot && !area.isConnected) {
      observer.disconnect();
      scheme.removeEventListener('change', recolour);
      plot.destroy();
    } else if (plot) {
      plot.setSize({ width, height: HEIGHT_PIXELS });
    } else if (width) {
      plot = create(width);
      scheme.addEventListener('change', recolour);
    }
  });
  observer.observe(area);
}

/**
 * @template T
 * @param {TimeChart<T>} chart
 * @param {HTMLElement} area
 * @param {number} width
 * @param {(row: T | undefined) => void} point
 */
function draw({ rows, series, tick, format = number, steps = DECIMAL_STEPS, isLine }, area, width, point) {
  const css = (/** @type {string} */ name, opacity = '') => () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim() + opacity;
  // Each bar reaches up to the sum of its series and those below. The highest is drawn first.
  const stacked = series.map((one, at) => {
    const below = (/** @type {T} */ row) => series.slice(0, at).reduce((sum, other) => sum + (other.value(row) ?? 0), 0);
    const tops = rows.map((row) => {
      const value = one.value(row) ?? null;
      return value ? below(row) + value : isLine ? value : null;
    });
    /** @type {uPlot.Series} */
    const look = isLine
      ? { stroke: css(one.colour), fill: css(one.colour, '22'), width: 2, spanGaps: true, points: { show: true, size: 5, fill: css(one.colour) } }
      : { stroke: css('surface'), fill: css(one.colour), width: 0.5, paths: uPlot.paths.bars?.({ size: [0.78, 40] }), points: { show: false } };
    return { tops, look };
  }).reverse();
  const axis = { stroke: css('muted'), font: FONT, ticks: { show: false } };
  return new uPlot({
    width,
    height: HEIGHT_PIXELS,
    padding: [10, 12, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { x: false, y: false } },
    scales: { x: { time: false, range: [-0.5, rows.length - 0.5] }, y: { range: (_, __, most) => [0, Math.max(most ?? 0, steps[0]) * 1.05] } },
    axes: [
      { ...axis, size: 30, gap: 9, space: 66, incrs: [1, 2, 3, 4, 6, 8, 12], grid: { show: false }, values: (_, places) => places.map((at) => tick(rows[at])) },
      { ...axis, size: 62, space: 36, incrs: steps, grid: { stroke: css('line'), width: 1 }, values: (_, values) => values.map((one) => format(one)) },
    ],
    series: [{}, ...stacked.map((one) => one.look)],
    hooks: { setCursor: [({ cursor }) => point(rows[cursor.idx ?? -1])] },
  }, [rows.map((_, at) => at), ...stacked.map((one) => one.tops)], area);
}
