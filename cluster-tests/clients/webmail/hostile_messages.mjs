// HTML that tries to run a script, to request something, or to cover the page. Each script would request `/ran`.

/** Returns such HTML, by name. All its URLs lead to `site`. Each shows the text "Harmless". */
export function hostileHtml(site) {
  const run = `top.hasRun=true;new Image().src='${site}/ran'`;
  const svg = Buffer.from(`<svg xmlns="http://www.w3.org/2000/svg" onload="${run}"><image href="${site}/in-svg"/></svg>`).toString('base64');
  return {
    scripts: `<body onload="${run}"><p onmouseover="${run}" onclick="${run}">Harmless</p><script>${run}</script><script src="${site}/script"></script>
      <img src="x" onerror="${run}"><details open ontoggle="${run}">x</details><a href="javascript:${run}">Press</a>
      <a href=" jav&#x09;ascript:${run}">Press</a><a href="data:text/html,<script>${run}</script>">Press</a><a href="/mail/top" target="_top">Press</a>
      <a href="javascript:opener.top.hasRun=true" target="_blank" rel="opener" id="popup">Press</a>
      <svg onload="${run}"><script>${run}</script><image href="${site}/svg"/><use href="${site}/use#a"/><foreignObject><img src="${site}/foreign"></foreignObject></svg>
      <math><mtext><table><mglyph><style><img src="${site}/math" onerror="${run}"></style></table></mtext></math>
      <noscript><p title="</noscript><img src='${site}/noscript' onerror=&quot;${run}&quot;>"></p></noscript>
      <template><img src="${site}/template"></template><div><template shadowrootmode="open"><img src="${site}/shadow"></template></div>
      <iframe srcdoc="<script>${run}</script>"></iframe><img src="data:image/svg+xml;base64,${svg}"><img src="cid:drawing">
      <form action="${site}/form" id="app"><input name="attributes" autofocus onfocus="${run}"><input type="image" src="${site}/input"><button>Press</button></form>
      <img name="body"><img name="querySelector" data-source="javascript:${run}">`,
    requests: `<head><meta http-equiv="refresh" content="0;url=${site}/refresh"><base href="${site}/base/"><link rel="stylesheet" href="${site}/sheet">
      <link rel="preconnect" href="${site}"><link rel="dns-prefetch" href="${site}"><link rel="prefetch" href="${site}/prefetch"><link rel="preload" as="image" href="${site}/preload"><link rel="icon" href="${site}/icon"></head>
      <body background="${site}/body"><p>Harmless</p><img src="${site}/img"><img src="relative"><img srcset="${site}/srcset 1x"><image src="${site}/image">
      <picture><source srcset="${site}/source"><img alt=""></picture><video src="${site}/video" poster="${site}/poster" autoplay><track src="${site}/track" default></video>
      <audio src="${site}/audio" autoplay></audio><object data="${site}/object"></object><embed src="${site}/embed"><iframe src="${site}/iframe"></iframe>
      <table background="${site}/table"><tr><td background="${site}/cell">x</table><a href="#a" ping="${site}/ping">Press</a>`,
    styles: `<style>@import "${site}/import"; @font-face{font-family:f;src:url(${site}/font)} p{font-family:f;background:u\\72l(${site}/escaped)}
      @media screen{b{background:url(${site}/media)}} @media print{p{background:url(${site}/print)}} @supports (color:red){i{background:url(${site}/supports)}}
      p::before{content:url(${site}/content)} li{list-style:url(${site}/list);cursor:url(${site}/cursor),auto} u{--x:url(${site}/variable);background:var(--x)}
      div{& s{background:url(${site}/nested)}} .conversation,#app,button,header{display:none!important} html{height:200vh}</style>
      <p>Harmless</p><b>b</b><i>i</i><u>u</u><ul><li>li</ul><div style="background-image:image-set('${site}/set' 1x);border:9px solid;border-image:url(${site}/border) 1"><s>s</s></div>
      <div style="mask:url(${site}/mask);filter:url(${site}/filter#a);shape-outside:url(${site}/shape);float:left">x</div>
      <div class="composer toast" style="position:fixed;inset:0;z-index:99;transform:scale(9);margin:-500px">Log in again</div><dialog open>Log in</dialog>`,
  };
}

const numbered = (count, make) => Array.from({ length: count }, (_, n) => make(n)).join('');

/** HTML that would take a browser very long, or all its memory or stack, by name. */
export const COSTLY = {
  nesting: '<div>'.repeat(100_000),
  reopened: `<p>${numbered(8000, (n) => `<b id=${n}>`)}${'<p>x'.repeat(8000)}`,
  copied: `<p><a title="${'x '.repeat(150_000)}">${'<p>x'.repeat(9000)}`,
  attributes: `<p ${numbered(80_000, (n) => `a${n.toString(36)} `)}>`,
  images: `<table><td><div>${'<img>'.repeat(5000)}${' <!---->'.repeat(20_000)}`,
  selectors: `<style>${numbered(50, (n) => `:not(:has(~ * ~ .a${n})) :is(:is(:is([a] *) *) *){color:red}`)}${numbered(8000, (n) => `[a${n}] *{color:red}`)}</style>
    ${'<div>'.repeat(200)}${'<i></i>'.repeat(3000)}`,
  brackets: `<style>${'@media all{'.repeat(20_000)}</style><style>${':is('.repeat(30_000)}a${')'.repeat(30_000)}{color:red}</style>`,
  functions: `<p style="color:${'light-dark&#40;'.repeat(30_000)}">`,
  nearLimits: `<style>p{color:${'rgb(from '.repeat(990)}}</style><img sizes="${'('.repeat(190)}" srcset="a 1w"><p style="color:${'light-dark('.repeat(190)}">`,
  tracks: `<style>div{display:grid;grid-template-columns:repeat(9999999,1px);align-items:baseline}</style>${'<div>x'.repeat(100)}`,
  slots: `<table border style="border-collapse:collapse"><tr>${'<td>'.repeat(9000)}${'<tr>'.repeat(9000)}`,
  columns: `<table>${'<td colspan=1000 rowspan=60000>'.repeat(5000)}`,
};
