import { I18nProvider } from '@cloudscape-design/components/i18n'
import messages from '@cloudscape-design/components/i18n/messages/all.en'
import AppLayout from '@cloudscape-design/components/app-layout'
import BreadcrumbGroup from '@cloudscape-design/components/breadcrumb-group'
import Flashbar from '@cloudscape-design/components/flashbar'
import SideNavigation from '@cloudscape-design/components/side-navigation'
import TopNavigation from '@cloudscape-design/components/top-navigation'
import { useEffect, useState } from 'react'
import { Guard } from './components/Problem'
import { notice } from './components/notice'
import { lastPart } from './data'
import { sections } from './kinds/all'
import { followEvents, live } from './live'
import logo from './logo.svg'
import { Explorer } from './pages/Explorer'
import { Home } from './pages/Home'
import { crumbsOf, ResourcePage } from './pages/ResourcePage'
import { useRoute } from './route'
import { session, signOut } from './session'
import { chooseTheme } from './theme'

const link = (text: string, key: string) => ({ type: 'link' as const, text, href: `#/${key}` })
const navigation = [
  ...Object.entries(sections).map(([text, kinds]) => ({
    type: 'section' as const,
    text,
    items: kinds.map(kind => link(kind.title, kind.key)),
  })),
  link('All operations', 'operations'),
]
const narrow = matchMedia('(max-width: 688px)')

function Top() {
  const { principal, account, region } = session.use()!
  const themes = ['Light', 'Dark', 'System'].map(text => ({ id: text.toLowerCase(), text }))
  return (
    <div id="top">
      <TopNavigation
        identity={{ href: '#/', title: 'Spinifex', logo: { src: logo, alt: '' } }}
        utilities={[
          {
            type: 'menu-dropdown',
            iconName: 'user-profile',
            ariaLabel: 'Account',
            text: lastPart(principal),
            description: `Account ${account}, ${region}`,
            items: [
              { text: 'Theme', items: themes },
              { id: 'out', text: 'Sign out' },
            ],
            onItemClick: ({ detail }) => (detail.id === 'out' ? signOut() : chooseTheme(detail.id)),
          },
        ]}
      />
    </div>
  )
}

function Notices() {
  const [content, { stale }] = [notice.use(), live.use()]
  const done = {
    type: 'success' as const,
    content,
    dismissible: true,
    onDismiss: () => notice.set(''),
    ariaRole: 'status' as const,
  }
  const lost = { type: 'warning' as const, content: 'The cloud is not responding. This page may be out of date.' }
  return <Flashbar items={[...(stale ? [lost] : []), ...(content ? [done] : [])]} />
}

export default function App() {
  const { path } = useRoute()
  const [open, setOpen] = useState(!narrow.matches)
  const crumbs = [{ text: 'Home', href: '#/' }, ...crumbsOf(path)]
  const page = path.join('/')
  useEffect(followEvents, [])
  useEffect(() => {
    narrow.onchange = () => setOpen(!narrow.matches)
  }, [])
  useEffect(() => {
    document.title = `${crumbs.at(-1)!.text} | Spinifex`
    if (narrow.matches) setOpen(false)
    scrollTo(0, 0)
  }, [page])
  return (
    <I18nProvider locale="en" messages={[messages]}>
      <Top />
      <AppLayout
        headerSelector="#top"
        toolsHide
        navigationWidth={250}
        maxContentWidth={1600}
        navigationOpen={open}
        onNavigationChange={({ detail }) => setOpen(detail.open)}
        ariaLabels={{ navigation: 'Services', navigationToggle: 'Open services', navigationClose: 'Close services' }}
        navigation={
          <SideNavigation header={{ text: 'Home', href: '#/' }} activeHref={`#/${path[0] ?? ''}`} items={navigation} />
        }
        breadcrumbs={<BreadcrumbGroup items={crumbs} ariaLabel="Breadcrumbs" />}
        notifications={<Notices />}
        content={
          <Guard key={page}>
            {!page ? <Home /> : page === 'operations' ? <Explorer /> : <ResourcePage path={path} />}
          </Guard>
        }
      />
    </I18nProvider>
  )
}
