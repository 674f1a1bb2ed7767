package transfer

import (
	"slices"
	"strings"
	"testing"
)

func TestExportsOfPasswordManagers(t *testing.T) {
	const keePass = `"Account","Login Name","Password","Web Site","Comments"` + "\n"
	for _, c := range []struct{ tool, text, want string }{
		{"Bitwarden", "folder,favorite,type,name,notes,fields,reprompt,login_uri,login_username,login_password,login_totp\n" +
			"a/b,1,login,db,,pin: 1,0,,u,p,T\n,,note,n,\"x\ny\",,0,,,,\n,,note,blank,,,0,,,,\n",
			"a/b:db=p a/b:db.fields=pin: 1 a/b:db.totp=T a/b:db.username=u n.notes=x\ny"},
		{"1Password", "Title,Url,Username,Password,OTPAuth,Favorite,Archived,Tags,Notes\ndb,,, p\\n,,false,false,ops,\n",
			`db= p\n db.tags=ops`},
		{"KeePass", keePass + `"db","","a\\b\",c\\","",""`, `db=a\b",c\`},
		{"KeePass, saved again", keePass + `"db","","a\b""c","",""`, `db=a\b"c`},
		{"KeePassXC", "Group,Title,Username,Password,URL,Notes,TOTP,Icon,Last Modified,Created\nRoot/My Web,db,,p,,,,0,2027,2027\n",
			"Root/My%20Web:db=p"},
		{"LastPass", "url,username,password,totp,extra,name,grouping,fav\nhttp://sn,,,,a &amp; b,n,a\\b,0\n", "a/b:n.notes=a &amp; b"},
		{"Chrome", "name,url,username,password,note\nh,,ann,1\nh,,bob@h,2,\nh,,ann,3\nh,,ann,3\n",
			"h-ann-1of2=1 h-ann-1of2.username=ann h-ann-2of2=3 h-ann-2of2.username=ann h-bob%40h=2 h-bob%40h.username=bob@h"},
		{"Firefox", "url,username,password,httpRealm,formActionOrigin,guid,timeCreated\nhttps://h:8443,,p,,,{1},1\n",
			"h%3A8443=p h%3A8443.url=https://h:8443"},
		{"Safari", "Title,URL,Username,Password,Notes,OTPAuth\nh (u),,,p,,otpauth://x\n,,,q,,\n",
			"h%20%28u%29=p h%20%28u%29.totp=otpauth://x untitled=q"},
		{"a title like another's cell", "name,password,url\na,p,u\na.url,q,\n", "a=p a.url=u a.url-2=q"},
		{"a folder that leads up", "folder,name,password\n../x,a,p\n", "_../x:a=p"},
		{"a title that leads up", "name,password\n../x,p\n", "_..:x=p"},
		{"a long folder", "folder,name,password\n" + strings.Repeat("ä", 60) + ",a,p\n", strings.Repeat("%C3%A4", 42) + ":a=p"},
		{"a long title", "name,password\n" + strings.Repeat("ä", 60) + ",p\n",
			strings.Repeat("%C3%A4", 18) + "=p " + strings.Repeat("%C3%A4", 18) + ".title=" + strings.Repeat("ä", 60)},
	} {
		for _, text := range []string{c.text, "\ufeff" + strings.ReplaceAll(c.text, "\n", "\r\n")} {
			if got, said := importFile("-", text); got != c.want {
				t.Errorf("%s gives %q, want %q: %s", c.tool, got, c.want, said)
			}
		}
	}
}

func TestColumnsOfCSV(t *testing.T) {
	for _, c := range []struct{ format, text, want, says string }{
		{"", "Name,Text\na,hush\n", "refused", "csv:value=TITLE"},
		{"", "Setting,Value\na,hush\n", "refused", "csv:name=TITLE"},
		{"", "Setting,Text\na,hush\n", "refused", "csv:name=TITLE,value=TITLE"},
		{"csv:name=setting,value=Text,folder=Stage", "Stage,Setting,Text,By\nprod,a,x,ann\n", "prod:a=x", "left out: By"},
		{"csv:folder=Stage", "name,value\na,hush\n", "refused", "no column stage"},
		{"csv:name=password", "name,password\na,hush\n", "refused", "would also be names"},
		{"", "name,value,value\na,hush,hush\n", "refused", "several columns"},
		{"", "name,value\na,hush\nb,x\na,hush2\n", "refused", "or in line 2"},
		{"", "name,value\n" + strings.Repeat("a,b\n", 250_001), "refused", "500,000 filled cells"},
	} {
		got, said := importAs(c.format, "a.csv", c.text)
		if got != c.want || !strings.Contains(said, c.says) || strings.Contains(said, "hush") {
			t.Errorf("%.60q as %q gives %q, and says %.300s", c.text, c.format, got, said)
		}
	}
}

func TestNoNameDependsOnTheOrderOfRows(t *testing.T) {
	rows := []string{
		"db,https://a,app,A,", "db,https://b,app,B,", "db,,ann,C,", "db-ann,,,D,",
		"pin,,,F,bank", "pin,,,E,door", "x,u,,G,", "x.url,,,H,",
	}
	imported := func() string {
		got, _ := importFile("-", "name,url,username,password,note\n"+strings.Join(rows, "\n"))
		return " " + got + " "
	}
	first := imported()
	for _, want := range []string{"db-app-a=A", "db-app-b=B", "db-ann-2=C", "db-ann=D", "pin-1of2=F", "pin-2of2=E"} {
		if !strings.Contains(first, " "+want+" ") {
			t.Errorf("%s lacks %s", first, want)
		}
	}
	slices.Reverse(rows)
	if again := imported(); again != first {
		t.Errorf("the reversed rows give %s, want %s", again, first)
	}
	rows = append(rows, "pin,,,I,alarm")
	if more := imported(); strings.Contains(more, "of2") {
		t.Errorf("a new entry has passed the names of others on: %s", more)
	}
}
